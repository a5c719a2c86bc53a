import Foundation
import Kernels
import Studies
import StudyTestKit
import Testing
import TrialTestKit

@Suite struct TrialsTests {
  func study(replacing old: String = "seed: 7", by new: String = "seed: 7") throws -> Study {
    try StudyFile.parse(text: StudySamples.valid(replacing: old, by: new), name: "study.yaml")
  }

  @Test func `trials are numbered by experiment and arm`() throws {
    let trials = try study().trials()
    #expect(trials.map(\.number) == Array(0..<9))
    #expect(
      trials.map(\.id) == [
        "one-a-00", "one-a-01", "one-a-02", "one-b-00", "one-b-01", "one-b-02", "two-a-00", "two-a-01", "two-a-02",
      ])
    #expect(trials.map(\.replicate) == [0, 1, 2, 0, 1, 2, 0, 1, 2])
    for trial in trials {
      #expect(trial.experiment.arms.isEmpty)
    }
    #expect(trials[4].armName == "b")
    #expect(trials[6].experiment.name == "two")
  }

  @Test func `equal replicates of matched arms have the same seeds and learning rate`() throws {
    let trials = try study().trials()
    for (a, b) in zip(trials[0..<3], trials[3..<6]) {
      #expect(a.settings.learningRate == b.settings.learningRate)
      #expect(a.seed == b.seed)
      #expect(a.imageSeed == b.imageSeed)
    }
  }

  @Test func `different replicates and experiments have different seeds`() throws {
    let trials = try study().trials()
    let distinct = Array(trials[0..<3] + trials[6..<9])
    #expect(Set(distinct.map(\.seed)).count == 6)
    #expect(Set(distinct.map(\.settings.learningRate)).count == 6)
    #expect(Set(trials.map(\.imageSeed)).count == 2)
    #expect(Set(trials.map(\.seed)).isDisjoint(with: trials.map(\.imageSeed)))
    let other = try study(by: "seed: 8").trials()
    #expect(Set(trials.map(\.seed)).isDisjoint(with: other.map(\.seed)))
    #expect(Set(trials.map(\.settings.learningRate)).isDisjoint(with: other.map(\.settings.learningRate)))
  }

  @Test func `more trials and experiments do not change existing trials`() throws {
    let few = try study()
    var more = try study(replacing: "trials_per_arm: 3", by: "trials_per_arm: 120")
    more.experiments.swapAt(0, 1)
    let trials = more.trials()
    for trial in few.trials() {
      let same = try #require(
        trials.first {
          $0.experiment.name == trial.experiment.name && $0.armName == trial.armName
            && $0.replicate == trial.replicate
        })
      #expect(same.seed == trial.seed)
      #expect(same.imageSeed == trial.imageSeed)
      #expect(same.settings.learningRate == trial.settings.learningRate)
    }
    #expect(trials.last?.id == "one-b-119")
    #expect(trials.first?.id == "two-a-000")
  }

  @Test func `random learning rates are log-uniform`() throws {
    var study = try study()
    study.experiments[0].trialsPerArm = 4000
    let rates = study.trials().prefix(4000).map(\.settings.learningRate)
    #expect(rates.allSatisfy { (1e-4...1e-2).contains($0) })
    // The quantiles 0.1, 0.5 and 0.9 of a log-uniform distribution; 5 standard errors are below 0.04.
    for (threshold, fraction) in [(1.584893e-4, 0.1), (1e-3, 0.5), (6.309573e-3, 0.9)] {
      let below = Double(rates.count { $0 < threshold }) / 4000
      #expect(abs(below - fraction) < 0.04)
    }
  }

  @Test func `trials with a fixed learning rate differ only by their seeds`() throws {
    let trials = try study(replacing: "{low: 1e-4, high: 1e-2}", by: "0.001").trials()
    #expect(trials.allSatisfy { $0.settings.learningRate == 0.001 })
    #expect(Set(trials.prefix(3).map(\.seed)).count == 3)
    #expect(trials[0].seed == trials[3].seed && trials[0].arm.isMatched(with: trials[3].arm))
  }

  /// Equal replicates have the same position in their ranges.
  @Test func `arms with different ranges use the same random numbers`() throws {
    let trials = try study(
      replacing: "- name: b", by: "- name: b\n        learning_rate: {low: 1e-6, high: 1e-4}"
    ).trials()
    for (a, b) in zip(trials[0..<3], trials[3..<6]) {
      #expect((1e-4...1e-2).contains(a.settings.learningRate))
      #expect(abs(b.settings.learningRate / a.settings.learningRate - 0.01) < 1e-6)
    }
    #expect(trials[6...].allSatisfy { (1e-4...1e-2).contains($0.settings.learningRate) })
  }

  @Test func `range of one value gives that value`() throws {
    let study = try study(replacing: "low: 1e-4, high: 1e-2", by: "low: 3e-4, high: 3e-4")
    #expect(study.trials().allSatisfy { $0.settings.learningRate == 3e-4 })
  }
}

@Suite struct LearningRateScheduleTests {
  private func factors(_ warmUp: Double, _ decay: LearningRateSchedule.Decay, steps: Int) -> [Double] {
    let schedule = LearningRateSchedule(warmupRatio: warmUp, decay: decay)
    return (0..<steps).map { schedule.factor(step: $0, of: steps) }
  }

  @Test func `constant schedule does not change the rate`() {
    #expect((0..<5).allSatisfy { LearningRateSchedule.constant.factor(step: $0, of: 5) == 1 })
    #expect(factors(0, .none, steps: 5) == [1, 1, 1, 1, 1])
  }

  @Test func `linear decay ends one step before 0`() {
    #expect(factors(0, .linear, steps: 4) == [1, 0.75, 0.5, 0.25])
  }

  @Test func `cosine decay`() {
    let expected = [1, 0.933_012_701_892_219_3, 0.75, 0.5, 0.25, 0.066_987_298_107_780_7]
    for (factor, expected) in zip(factors(0, .cosine, steps: 6), expected) {
      #expect(abs(factor - expected) < 1e-12)
    }
  }

  @Test func `rate reaches its maximum after the warm-up`() {
    #expect(factors(0.43, .linear, steps: 7) == [0.25, 0.5, 0.75, 1, 0.75, 0.5, 0.25])
    #expect(factors(0.5, .none, steps: 6) == [0.25, 0.5, 0.75, 1, 1, 1])
  }

  /// Every step has an effect, and none exceeds the trial's rate.
  @Test(arguments: LearningRateSchedule.Decay.allCases, [0, 0.01, 0.1, 0.5, 0.99, 1])
  func `each factor is above 0 and at most 1`(decay: LearningRateSchedule.Decay, warmUp: Double) {
    for steps in [1, 2, 3, 7, 500] {
      #expect(factors(warmUp, decay, steps: steps).allSatisfy { $0 > 0 && $0 <= 1 }, "\(steps) steps")
    }
  }
}

@Suite struct InstructionSetTests {
  private func study(_ line: String) throws -> Study {
    try StudyFile.parse(text: StudySamples.valid(replacing: "seed: 7", by: "seed: 7\n\(line)"), name: "study.yaml")
  }

  @Test(arguments: [("avx2", InstructionSet.avx2), ("avx512", .avx512)])
  func `all trials have the instruction set of the study`(name: String, set: InstructionSet) throws {
    let study = try study("instruction_set: \(name)")
    #expect(study.instructionSet == set)
    let trials = study.trials()
    #expect(trials.allSatisfy { $0.instructionSet == set })
    let first = try #require(trials.first)
    #expect(try JSONDecoder().decode(Trial.self, from: try JSONEncoder().encode(first)) == first)
  }

  /// Trials without an instruction set have no such field.
  @Test func `native instruction set is not stored`() throws {
    for line in ["", "instruction_set: native"] {
      let study = try study(line)
      let trial = try #require(study.trials().first)
      #expect(study.instructionSet == nil && trial.instructionSet == nil)
      #expect(try !String(decoding: JSONEncoder().encode(trial), as: UTF8.self).contains("instructionSet"))
    }
  }

  @Test(arguments: [
    ("sse", "found `sse`"), ("[avx2]", "found a list"), ("", "found nothing"),
    ("avx", "found `avx`; did you mean `avx2`?"),
  ])
  func `unknown instruction set is rejected`(value: String, finding: String) {
    let text = StudySamples.valid(replacing: "seed: 7", by: "seed: 7\ninstruction_set: \(value)")
    #expect(
      StudySamples.failure(text)
        == "study.yaml:3: instruction_set: expected `native`, `avx2` or `avx512`, \(finding)")
  }
}
