import Cluster
import Coordination
import Datasets
import Files
import Foundation
import Launchers
import Logging
import Processes
import StudyRuns
import Terminal
import ZeroMQ

/// Runs the models of a study on an external test set, with the workers of a host file.
package struct DistributedEvaluator {
  /// The test was stopped by Ctrl-C or `heatsweep stop`, and the predictions made so far are stored.
  package struct Stopped: Error {}

  private let hostFile: HostFile
  private let endpoint: Endpoint?
  private let keys: KeyDirectory
  private let cache: CacheSettings

  /// - Parameter endpoint: the address to listen on; `nil` for any free port.
  package init(hostFile: HostFile, endpoint: Endpoint?, keys: KeyDirectory, cache: CacheSettings) {
    self.hostFile = hostFile
    self.endpoint = endpoint
    self.keys = keys
    self.cache = cache
  }

  /// Returns the predictions by experiment, chunk of images, and model.
  fileprivate func classify(_ workload: ExternalTestWorkload, on device: DeviceSetting) throws -> [[[ChunkPredictions]]]
  {
    var options = CoordinatorOptions(localWorkers: 0, workerCommand: [], build: try CurrentExecutable.buildID())
    options.endpoint = endpoint
    options.keyDirectory = keys
    options.resumeCommand =
      "cd \(FileManager.default.currentDirectoryPath.shellWord) && \(CurrentExecutable.commandLine)"
    options.workload = workload
    let launcher = try SSHLauncher(
      hostFile: hostFile, device: device, cacheLimit: cache.explicitLimit, directory: workload.directory, keys: keys)
    let coordinator = try Coordinator.make(
      for: workload.sweep, in: workload.directory, options: options, observers: [makeDisplay()], launcher: launcher)
    StudyRegistry.add(workload.directory)
    guard try coordinator.run() != nil else { throw Stopped() }
    Logger.console.log(level: .info, lines: launcher.summary)
    return try workload.predictions()
  }
}

extension StudyDirectory {
  /// Tests the models on an external test set, and stores the results.
  /// - Parameter evaluator: `nil` to test in this process.
  /// - Throws: `DistributedEvaluator.Stopped` if the user stops the test.
  /// - Returns: whether any image counts in the metrics.
  @discardableResult package func test(
    on dataset: ExternalDataset, datasets: DatasetStore, device: DeviceRequest, using evaluator: DistributedEvaluator?,
    heedStop: () throws -> Void = {}
  ) throws -> Bool {
    let warn = { (line: String) in Logger.console.warning("\(line)") }
    // This clears the progress line.
    defer { datasets.report(nil) }
    var startedWorkload: ExternalTestWorkload?
    let isEvidence = try test(on: dataset, datasets: datasets, warn: warn) { jobs in
      datasets.report(nil)
      Logger.console.log(level: .info, lines: jobs.map { $0.testSet.choices.text(about: dataset.path) }.uniqued())
      Logger.console.log(level: .info, lines: jobs.flatMap(\.testSet.patientExamples).uniqued().map { "  \($0)" })
      guard let evaluator else {
        return try device.infer {
          try jobs.map { job in
            try job.predictions {
              try heedStop()
              datasets.report($0)
            }
          }
        }
      }
      let workload = try ExternalTestWorkload(jobs, of: self)
      startedWorkload = workload
      return try evaluator.classify(workload, on: device.setting)
    }
    // The workers' predictions are kept until the results are stored, so that an interrupted test can be resumed.
    if let startedWorkload { HostCleanup.removeDirectory(ofTest: startedWorkload.directory) }
    Logger.console.log(level: .warning, lines: HostCleanup.removeFilesOfTests(in: url))
    return isEvidence
  }
}
