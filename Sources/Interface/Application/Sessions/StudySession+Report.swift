import Dashboard
import Datasets
import Kernels
import Logging
import Processes
import Report
import StudyRuns
import Terminal
import ZeroMQ

extension StudySession {
  /// Evaluates the models on the pending external test sets, which may take long, then writes and logs the report.
  func writeReport() throws -> (report: StudyReport, conclusion: DashboardConclusion) {
    // The machine of the coordinator need not have a GPU, even if the workers must.
    let request = DeviceRequest(device == .gpu ? .auto : device, python: launch.python)
    let results = try StudyDirectory.readShowingProgress(at: directory)
      .finished(
        datasets: studyRun.datasets, cache: launch.options.cache, device: request, makeEvaluator: launch.makeEvaluator)
    let (report, file) = try results.writeReportShowingProgress()
    Logger.console.info("\(StudyOverview.dashboardHint(directory: directory.relativePath))")
    let summary = report.summary
    Logger.console.log(level: .info, lines: [""] + summary + [""])
    Logger.console.info("report: \(file.path)")
    let html = try String(contentsOf: file, encoding: .utf8)
    return (report, DashboardConclusion(report.firstScreen, html: html, directory: directory))
  }
}

extension StudyDirectory {
  /// Computes what the last report needs besides the trials: the concepts, the later edits, the pending external tests,
  /// and the maps by occlusion. Returns the directory with these.
  /// - Parameter makeEvaluator: called for each test set; returns `nil` to test in this process.
  func finished(
    datasets: DatasetStore, cache: CacheSettings, device: DeviceRequest = DeviceRequest(),
    makeEvaluator: () -> DistributedEvaluator? = { nil }
  ) throws -> StudyDirectory {
    let results = try testConcepts(datasets: datasets, cache: cache, device: device) ? StudyDirectory(url) : self
    runPendingExternalTests(datasets: datasets, device: device, makeEvaluator: makeEvaluator)
    results.completeHeatmaps(datasets: datasets, device: device)
    return results
  }

  /// Finds the concepts, and runs the edits that the models lack. Errors are only warnings, since the next run goes on.
  /// - Returns: whether there were such edits.
  private func testConcepts(datasets: DatasetStore, cache: CacheSettings, device: DeviceRequest) throws -> Bool {
    guard records.contains(where: \.isIncluded), !records.contains(where: { $0.state == .pending }) else {
      return false
    }
    let progress = ProgressLine()
    defer { progress.update(nil) }
    let features = cache.makeFeatureCache { progress.print("warning: \($0)") }
    do {
      try study.findConcepts(in: url, datasets: datasets, features: features, device: device)
    } catch {
      Logger.console.warning("the report has no concepts: \(error)")
    }
    let pending = try StudyDirectory(url).pendingEdits()
    guard !pending.isEmpty else { return false }
    do {
      Threads.setCount(AvailableCores.count)
      try device.infer {
        try run(pending, datasets: datasets, features: features) {
          progress.update("Testing on edited images: model \($0 + 1) of \(pending.count)")
        }
      }
    } catch {
      Logger.console.warning("some tests on edited images are missing: \(error)")
    }
    return true
  }

  /// Computes the maps by occlusion that the report shows. An error is only a warning, since the study is complete.
  private func completeHeatmaps(datasets: DatasetStore, device: DeviceRequest) {
    let progress = ProgressLine()
    defer { progress.update(nil) }
    do {
      let models = try pendingOcclusions()
      guard !models.isEmpty else { return }
      Threads.setCount(AvailableCores.count)
      try device.infer {
        for (index, pending) in models.enumerated() {
          progress.update("Computing heatmaps by occlusion: model \(index + 1) of \(models.count)")
          try addOcclusionMaps(pending, datasets: datasets)
        }
      }
    } catch {
      Logger.console.warning("the report has no heatmaps by occlusion: \(error)")
    }
  }

  /// Tests the models on the external test sets that have no results yet. Errors are logged as warnings, since the
  /// study is complete without these tests, and they can be repeated.
  private func runPendingExternalTests(
    datasets: DatasetStore, device: DeviceRequest, makeEvaluator: () -> DistributedEvaluator?
  ) {
    for dataset in pendingExternalTests {
      do {
        try test(on: dataset, datasets: datasets, device: device, using: makeEvaluator())
      } catch is DistributedEvaluator.Stopped {
        let command = CommandHints.resumeCommand(for: url)
        Logger.console.warning("\(dataset.path): the test was stopped; to resume it, run: \(command)")
        return
      } catch {
        Logger.console.warning("\(error)")
      }
    }
  }
}

extension LaunchConfiguration {
  /// Returns an evaluator that uses the hosts that have trained the models; `nil` if none can take part.
  fileprivate func makeEvaluator() -> DistributedEvaluator? {
    guard var hostFile else { return nil }
    do {
      // The host file may have been edited during the study.
      try hostFile.reload()
    } catch {
      Logger.console.warning("\(error); testing on the hosts that the study began with")
    }
    // The study's coordinator still uses the port of `--bind`, and a firewall may block all others. So the test listens
    // on a loopback address, which workers reach through an SSH tunnel. Without `--bind`, any free port will do.
    let loopback = endpoint == nil ? nil : Endpoint(.tcp(host: "127.0.0.1", port: 0))
    guard loopback == nil || hostFile.hosts.contains(where: { $0.tunnel != false }) else { return nil }
    return DistributedEvaluator(
      hostFile: hostFile, endpoint: loopback, keys: options.keyDirectory, cache: options.cache)
  }
}
