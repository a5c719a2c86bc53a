import ArgumentParser
import Cluster
import Files
import Foundation
import Processes

struct BenchReportCommand: ParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "report", abstract: "Measure report, status and resuming of a large study.",
    discussion: "Trains two arms of tiny models first, which takes a tenth of a second of CPU time per trial.")

  @Option(help: "Number of trials.") var trials = 3000

  @Option(help: "Number of worker processes.") var workers = 40

  private static func study(trials: Int) -> String {
    """
    name: many
    images: {training: 8, validation: 4, test: 4}
    epochs: 1
    trials_per_arm: \(trials / 2)
    min_validation_accuracy: 0
    arms: [{name: adam}, {name: sgd, optimizer: sgd}]
    experiments: [{name: tag, scenario: tag}]
    """
  }

  private struct Measurement: Encodable {
    let trials: Int
    let workers: Int
    let sweepSeconds: Double
    let reportSeconds: Double
    let statusSeconds: Double

    /// The time of `status` when the study had at most 100 trials.
    let smallStatusSeconds: Double

    /// The time to add four trials to the finished study, with the new report.
    let resumeSeconds: Double

    let duplicateResults: Int
  }

  func run() throws {
    try requireOption("--trials", trials, in: 2...100_000)
    try requireOption("--workers", workers, in: 1...1024)
    let heatsweep = try heatsweepPath()
    let directory = try TemporaryDirectory()
    defer { withExtendedLifetime(directory) {} }
    let file = directory.url.appending(path: "many.yaml")
    let output = directory.url.appending(path: "output")
    let log = directory.url.appending(path: "log").path

    func seconds(_ arguments: String...) throws -> Double {
      let start = ContinuousClock.now
      let process = try ChildProcess.spawn(command: [heatsweep] + arguments, log: log)
      guard ChildProcess.wait(for: process) == .exited(0) else {
        throw HeatsweepError("heatsweep \(arguments[0]) failed: \(LogTail.lines(of: log).last ?? "no message")")
      }
      return ((.now - start) / .seconds(1)).rounded(places: 3)
    }

    func grow(to trials: Int) throws -> Double {
      try Data(Self.study(trials: trials).utf8).write(to: file)
      return try seconds("run", file.path, "--output", output.path, "--workers", "\(workers)")
    }

    func medianStatusSeconds() throws -> Double {
      try (0..<5).map { _ in try seconds("status", output.path) }.sorted()[2]
    }

    let startSeconds = try grow(to: min(trials, 100))
    let smallStatusSeconds = try medianStatusSeconds()
    let sweepSeconds = try startSeconds + grow(to: trials)
    let status = try StudyStatus(directory: output) { _ in nil }
    let measurement = try Measurement(
      trials: status.trials.finished, workers: workers, sweepSeconds: sweepSeconds.rounded(places: 2),
      reportSeconds: seconds("report", output.path), statusSeconds: medianStatusSeconds(),
      smallStatusSeconds: smallStatusSeconds, resumeSeconds: grow(to: trials + 4),
      duplicateResults: status.incidents.duplicateResults)
    print(try jsonLine(measurement))
  }
}
