import ArgumentParser
import Cluster
import Coordination
import Datasets
import Files
import Foundation
import Randomness
import Studies
import StudyRuns

struct BenchSearchCommand: ParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "search", abstract: "Measure the decisions of a search with 100 and with 10,000 trials.",
    discussion: """
      Prints the median time of a decision, including its durable storage. The pruner decides about the last trials, \
      after all others have reported their values. The Bayesian sampler chooses the values of the first trials, \
      before there are any results.
      """)

  private static let measuredCount = 40

  private struct Measurement: Encodable {
    let trials: Int
    let prunerMilliseconds: Double
    let samplerMilliseconds: Double
  }

  func run() throws {
    for count in [100, 10_000] {
      var random = RandomGenerator(seed: 1)
      let reports = (0..<count).map { _ in SearchQuery.shouldPrune(epoch: 1, value: random.uniform(), isLast: false) }
      let requests = [SearchQuery](repeating: .trial, count: Self.measuredCount)
      let measurement = try Measurement(
        trials: count, prunerMilliseconds: medianMilliseconds(of: reports, "pruner: asha", trialCount: count),
        samplerMilliseconds: medianMilliseconds(of: requests, "sampler: bayesian", trialCount: count))
      print(try jsonLine(measurement))
    }
  }

  /// Lets trial k of a new study send query k, and returns the median time of the last `measuredCount` answers.
  private func medianMilliseconds(of queries: [SearchQuery], _ field: String, trialCount: Int) throws -> Double {
    let directory = try TemporaryDirectory()
    defer { withExtendedLifetime(directory) {} }
    let text = """
      name: search
      images: {training: 32, validation: 8, test: 8}
      epochs: 9
      lr_schedule: constant
      learning_rate: {low: 1e-5, high: 1e-2}
      trials_per_arm: \(trialCount)
      arms: [{name: a, \(field)}]
      experiments: [{name: size, scenario: size}]
      """
    let file = try StudyFile(text: text, name: "search.yaml")
    let run = try StudyRun(file.resolved(with: DatasetStore()), file: file, directory: directory.url)
    var options = CoordinatorOptions(localWorkers: 0, workerCommand: [], build: "")
    run.configure(&options)
    let store = try StudyStore(directory: directory.url, sweep: run.sweep)
    _ = try options.workload.begin()
    let durations = try zip(run.trials, queries).map { trial, query in
      try ContinuousClock().measure {
        let answer = try options.workload.answer(to: query.text(trialID: trial.id), ofTrial: trial.number)
        guard let answer, !answer.changes.isEmpty else { throw HeatsweepError("no decision about \(trial.id)") }
        try store.apply(answer.changes)
      }
    }
    let median = durations.suffix(Self.measuredCount).sorted()[Self.measuredCount / 2]
    return (median / .milliseconds(1)).rounded(places: 2)
  }
}
