import Documents
import Search
import Studies
import StudyTestKit
import Testing

/// The configurations that a search tries first.
@Suite struct StartFromTests {
  private static let space = """
    trials_per_arm: 8
    epochs: 1
    learning_rate: {low: 1e-5, high: 1e-1}
    batch_size: {low: 2, high: 8}
    mitigation: {choice: [none, {type: energy, weight: {low: 1, high: 9}}]}

    """

  private static let winner = "{batch_size: 3, learning_rate: 0.003, mitigation: {type: energy}, mitigation.weight: 2}"

  private func trials(of fields: String) throws -> [Trial] {
    let sweep = try SimulatedSweep(Self.space + fields)
    return try sweep.trials.indices.map { number in try sweep.run(number) { _, _ in 0.5 }.trial }
  }

  @Test(arguments: ["random", "sobol", "bayesian"])
  func `first trials have the given values, and all others are sampled as before`(sampler: String) throws {
    let plain = try trials(of: "sampler: \(sampler)")
    let started = try trials(
      of: "sampler: \(sampler)\nstart_from: [\(Self.winner), {learning_rate: 1e-5}, {mitigation.weight: 9}]")
    let first = started[0].settings
    #expect(first.learningRate == 0.003 && first.batchSize == 3 && first.mitigations.map(\.weight) == [2])
    #expect(started[0].sampledValues.yamlText == Self.winner)
    #expect(started[1].sampledValues == plain[1].sampledValues.merging(["learning_rate": .number(1e-5)]) { $1 })
    // The weight exists for only one of the choices.
    #expect(
      started[2].settings.mitigations.map(\.weight) == [9]
        && started[2].settings.learningRate == plain[2].settings.learningRate)
    #expect(started.dropFirst(3).map(\.identity) == plain.dropFirst(3).map(\.identity))
    #expect(!started[0].arm.isMatched(with: plain[0].arm))
  }

  @Test func `sampler looks near a good start`() throws {
    func lastRate(start: Double) throws -> Double {
      let sweep = try SimulatedSweep(
        "trials_per_arm: 7\nepochs: 1\nsampler: bayesian\nlearning_rate: {low: 1e-9, high: 1}\n"
          + "start_from: [{learning_rate: \(start)}]")
      let records = try (0..<5).map { number in
        try sweep.run(number) { trial, _ in trial.settings.learningRate == start ? 0.9 : 0.5 }
      }
      return records[4].trial.settings.learningRate
    }

    #expect(try lastRate(start: 1e-8) < 1e-6 && lastRate(start: 0.1) > 1e-3)
  }

  @Test func `arm without a search ignores an inherited list`() throws {
    let text = """
      {name: s, images: {training: 32, validation: 8, test: 8}, experiments: [{name: e, scenario: size}],
       start_from: [{ema_decay: 0.6}], arms: [{name: a}, {name: b, ema_decay: {low: 0.5, high: 0.9}},
       {name: c, ema_decay: {low: 0.7, high: 0.9}, start_from: none}]}
      """
    #expect(
      try StudyFile.parse(text: text, name: "s.yaml").experiments[0].arms.map(\.search.startFrom.count) == [0, 1, 0])
  }

  @Test(arguments: [
    ("[{learning_rate: 0.5}]", "start_from[0].learning_rate: expected a value that arm `a` samples, 1e-05 to 0.1,"),
    ("[{batch_size: 2.5}]", "start_from[0].batch_size: expected a value that arm `a` samples, 2 to 8, found `2.5`"),
    ("[{mitigation: dice}]", "samples, none or {type: energy}, found `dice`"),
    ("[{epochs: 2}]", "start_from[0].epochs: arm `a` samples only `learning_rate`, "),
    ("[{mitigation: none, mitigation.weight: 2}]", "start_from[0]: no trial of arm `a` can have these values together"),
    ("{learning_rate: 0.001}", "start_from: expected a list of configurations, such as"),
    ("[0.001]", "start_from[0]: expected "),
    (
      "[\(Array(repeating: winner, count: 9).joined(separator: ", "))]",
      "the search tries only 8; raise `trials_per_arm`"
    ),
  ])
  func `configuration outside of the search space is an error`(list: String, message: String) throws {
    let error = try #require(throws: DocumentError.self) { try SimulatedSweep(Self.space + "start_from: \(list)") }
    #expect(error.description.contains(message), "\(error)")
  }

  @Test func `list without a search is an error`() throws {
    let error = try #require(throws: DocumentError.self) { try SimulatedSweep("start_from: [{epochs: 2}]") }
    #expect(error.description.contains("start_from: applies to no arm, since none searches"), "\(error)")
  }
}
