import Cluster
import Datasets
import Files
import Foundation
import Launchers
import Logging
import Processes
import StudyRuns
import Terminal
import ZeroMQ

/// Tests the models of a study on an external test set, with the workers of a host file.
package struct HostTest {
  package let hostFile: HostFile

  /// The address to listen on; `nil` for any free port.
  package let endpoint: Endpoint?

  package let keys: KeyDirectory

  /// The `--cache-limit` of the workers; `nil` for their default.
  package let cacheLimit: Double?

  package init(hostFile: HostFile, endpoint: Endpoint?, keys: KeyDirectory, cacheLimit: Double?) {
    self.hostFile = hostFile
    self.endpoint = endpoint
    self.keys = keys
    self.cacheLimit = cacheLimit
  }

  /// - Throws: `Stopped` after Ctrl-C or `heatsweep stop`.
  package func run(of results: StudyDirectory, on dataset: ExternalDataset, datasets: DatasetStore) throws {
    var finished: ExternalRun?
    let classifier: ExternalWork.Classifier = { works in
      datasets.report(nil)
      let run = try ExternalRun(works, of: results)
      try classify(run)
      finished = run
      return try run.predictions()
    }
    try results.test(on: dataset, datasets: datasets, warn: { Logger.console.warning("\($0)") }, classifier: classifier)
    finished?.removeDirectory()
  }

  /// The test was stopped, and its finished chunks are stored.
  package struct Stopped: Error {}

  private func classify(_ run: ExternalRun) throws {
    var options = CoordinatorOptions(localWorkers: 0, workerCommand: [], build: try CurrentExecutable.buildID())
    options.keyDirectory = keys
    options.resumeCommand =
      "cd \(FileManager.default.currentDirectoryPath.shellWord) && \(CurrentExecutable.commandLine)"
    options.workload = run
    let launcher = try SSHLauncher(
      hostFile: hostFile, device: .cpu, cacheLimit: cacheLimit, directory: run.directory, keys: keys)
    let observers: [any StudyObserver] = [
      PlainDisplay(write: StudyLogs(of: run.directory).appendToStudy), TrialLogWriter(directory: run.directory),
      makeDisplay(),
    ]
    let coordinator = try Coordinator.listening(at: endpoint, for: run.directory) { endpoint in
      options.endpoint = endpoint
      return try Coordinator(
        sweep: run.sweep, directory: run.directory, options: options, observers: observers, launchers: [launcher])
    }
    StudyRegistry().add(run.directory)
    guard try coordinator.run() != nil else { throw Stopped() }
    for line in launcher.summary {
      Logger.console.info("\(line)")
    }
  }
}
