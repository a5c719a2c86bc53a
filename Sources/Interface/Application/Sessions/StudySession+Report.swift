import Cluster
import Dashboard
import Datasets
import Evaluation
import Kernels
import Logging
import Processes
import Report
import StudyRuns
import Terminal
import ZeroMQ

extension StudySession {
  /// Evaluates the models on the pending external test sets, which may take long, then writes and logs the report.
  /// - Parameter heedStop: is called between the steps, and may throw `StudyControl.Stopped`.
  func writeReport(heedStop: () throws -> Void = {}) throws -> (report: StudyReport, conclusion: DashboardConclusion) {
    let request = try DeviceRequest(for: studyRun.study, launch: launch)
    let results = try StudyDirectory.readShowingProgress(at: directory)
      .finished(
        datasets: studyRun.datasets, cache: launch.options.cache, device: request, makeEvaluator: launch.makeEvaluator,
        heedStop: heedStop)
    var (report, file) = try results.writeReportShowingProgress()
    Logger.console.info("\(StudyOverview.dashboardHint(directory: directory.relativePath))")
    Logger.console.log(level: .info, lines: [""] + report.summary + [""])
    // The finding does not wait for a figure.
    if try results.completeHeatmaps(datasets: studyRun.datasets, device: request, heedStop: heedStop) {
      (report, file, _) = try ProgressLine.showing("Writing the report") { try results.writeReport() }
    }
    Logger.console.info("report: \(file.path)")
    let html = try String(contentsOf: file, encoding: .utf8)
    return (report, DashboardConclusion(report.firstScreen, html: html, directory: directory))
  }
}

extension StudyDirectory {
  var hasFinalModels: Bool { records.contains(where: \.isIncluded) && !records.contains { $0.state == .pending } }

  /// Computes what the finding needs besides the trials: the cues, the later edits and the pending external tests.
  /// Returns the directory with these.
  /// - Parameter makeEvaluator: called for each test set; returns `nil` to test in this process.
  func finished(
    datasets: DatasetStore, cache: CacheSettings, device: DeviceRequest,
    makeEvaluator: () -> DistributedEvaluator? = { nil }, heedStop: () throws -> Void = {}
  ) throws -> StudyDirectory {
    let results = try testingCues(datasets: datasets, cache: cache, device: device, heedStop: heedStop)
    try runPendingExternalTests(datasets: datasets, device: device, makeEvaluator: makeEvaluator, heedStop: heedStop)
    return results
  }

  /// Finds the cues, and runs the edits that the models lack. Errors are only warnings, since the next run goes on.
  private func testingCues(
    datasets: DatasetStore, cache: CacheSettings, device: DeviceRequest, heedStop: () throws -> Void
  ) throws -> StudyDirectory {
    guard hasFinalModels else { return self }
    let progress = ProgressLine()
    defer { progress.update(nil) }
    let features = cache.makeFeatureCache { progress.print("warning: \($0)") }
    do {
      try study.findProperties(in: url, datasets: datasets, heedStop: heedStop)
      try study.findConcepts(in: url, datasets: datasets, features: features, device: device, heedStop: heedStop)
    } catch let error where !(error is StudyControl.Stopped) {
      Logger.console.warning("the report has no concepts: \(error)")
    }
    var results = try StudyDirectory(url)
    for stage in Edit.Stage.allCases {
      let pending = results.pendingEdits(of: stage)
      guard !pending.isEmpty else { continue }
      do {
        Threads.setCount(AvailableCores.count)
        try device.infer {
          try run(pending, datasets: datasets, features: features) {
            try heedStop()
            let images = stage == .first ? "edited images" : "more edited images"
            progress.update("Testing on \(images): model \($0 + 1) of \(pending.count)")
          }
        }
      } catch let error where !(error is StudyControl.Stopped) {
        Logger.console.warning("some tests on edited images are missing: \(error)")
        return try StudyDirectory(url)
      }
      results = try StudyDirectory(url)
    }
    return results
  }

  /// Computes the maps by occlusion that the report shows. An error is only a warning, since the study is complete.
  /// - Returns: whether there may be new ones.
  @discardableResult func completeHeatmaps(
    datasets: DatasetStore, device: DeviceRequest, heedStop: () throws -> Void = {}
  ) throws -> Bool {
    let progress = ProgressLine()
    defer { progress.update(nil) }
    do {
      let models = try pendingOcclusions()
      guard !models.isEmpty else { return false }
      Threads.setCount(AvailableCores.count)
      try device.infer {
        try run(models, datasets: datasets) {
          try heedStop()
          progress.update("Computing heatmaps by occlusion: model \($0 + 1) of \(models.count)")
        }
      }
    } catch let error where !(error is StudyControl.Stopped) {
      Logger.console.warning("the report has no heatmaps by occlusion: \(error)")
    }
    return true
  }

  /// Tests the models on the external test sets that have no results yet. Errors are logged as warnings, since the
  /// study is complete without these tests, and they can be repeated.
  private func runPendingExternalTests(
    datasets: DatasetStore, device: DeviceRequest, makeEvaluator: () -> DistributedEvaluator?,
    heedStop: () throws -> Void
  ) throws {
    for dataset in pendingExternalTests {
      do {
        try test(on: dataset, datasets: datasets, device: device, using: makeEvaluator(), heedStop: heedStop)
      } catch is DistributedEvaluator.Stopped {
        let command = CommandHints.resumeCommand(for: url)
        Logger.console.warning("\(dataset.path): the test was stopped; to resume it, run: \(command)")
        return
      } catch let error where !(error is StudyControl.Stopped) {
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
