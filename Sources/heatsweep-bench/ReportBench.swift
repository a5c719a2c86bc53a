import ArgumentParser
import Cluster
import Foundation

struct BenchReportCommand: ParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "report", abstract: "Measure how long the report of a large study takes.",
    discussion: "Trains two arms of tiny models first, which takes a tenth of a second of CPU time per trial.")

  @Option(help: "Number of trials.") var trials = 2000

  @Option(help: "Number of worker processes.") var workers = 40

  private var study: String {
    """
    name: many
    images: {training: 8, validation: 4, test: 4}
    epochs: 1
    trials_per_arm: \(trials / 2)
    min_validation_accuracy: 0
    arms: [{name: adam}, {name: sgd, optimizer: sgd}]
    experiments: [{name: marker, scenario: marker}]
    """
  }

  private struct Measurement: Encodable {
    let trials: Int
    let workers: Int
    let sweepSeconds: Double
    let reportSeconds: Double
    let duplicateResults: Int
  }

  func run() throws {
    try requireOption("--trials", trials, in: 2...100_000)
    try requireOption("--workers", workers, in: 1...1024)
    let directory = try TemporaryDirectory()
    defer { withExtendedLifetime(directory) {} }
    let file = directory.url.appending(path: "many.yaml")
    try Data(study.utf8).write(to: file)
    let run = try SweepRun(path: file.path, trials: trials / 2, images: 8, workers: workers)
    let measurement = Measurement(
      trials: run.records.count, workers: workers, sweepSeconds: (run.seconds - run.reportSeconds).rounded(places: 2),
      reportSeconds: run.reportSeconds.rounded(places: 2), duplicateResults: run.incidents.duplicateResults)
    print(try jsonLine(measurement))
  }
}
