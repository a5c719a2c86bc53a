import Studies
import StudyTestKit
import Testing

/// The comparison of results from different hosts.
struct ResultSummaryTests {
  private func summary(
    _ weights: String = "w", instructionSet: String? = "avx2", _ change: (inout TrialResult) -> Void = { _ in }
  ) -> ResultSummary {
    var record = RecordSamples.done(number: 0)
    record.result?.machine = MachineInfo(cpu: "a CPU", instructionSet: "avx2", threads: 1)
    record.result?.test?.imageCount = 2000
    if let result = record.result {
      var changed = result
      change(&changed)
      record.result = changed
    }
    return ResultSummary(record, weightsDigest: weights, instructionSet: instructionSet, gpu: nil)
  }

  @Test func `timings and CPU models do not count`() {
    let other = summary {
      $0.trainingSeconds = 99
      $0.featureSeconds = 3
      $0.machine = MachineInfo(cpu: "another CPU", instructionSet: "avx2", threads: 2)
    }
    #expect(other.difference(from: summary()) == nil)
  }

  @Test func `last bit counts with the same instruction set`() {
    let loss = summary { $0.test?.loss += 0x1p-50 }
    #expect(loss.difference(from: summary())?.hasPrefix("test_loss is 0.3000000000") == true)
    let accuracy = summary {
      $0.test?.accuracy = 0.5
      $0.test?.loss = 2
    }
    #expect(accuracy.difference(from: summary()) == "test_accuracy is 0.5 instead of 1.0")
    #expect(summary("other").difference(from: summary()) == "the weights differ")
  }

  @Test func `only large differences count with another instruction set`() {
    func other(_ accuracy: Double) -> ResultSummary {
      summary("other", instructionSet: "avx512") {
        $0.test?.accuracy = accuracy
        $0.test?.loss = 9
      }
    }

    #expect(other(0.91).difference(from: summary()) == nil)
    #expect(other(0.5).difference(from: summary()) == "test_accuracy is 0.5 instead of 1.0")
  }

  @Test func `robust accuracy counts with every instruction set, and exactly without a known one`() {
    func robust(_ accuracy: Double, _ instructionSet: String?) -> ResultSummary {
      summary(instructionSet: instructionSet) {
        $0.robustness = Robustness(.measured(accuracy))
      }
    }

    let honest = robust(0.25, "avx2")
    // As measured for the paper's loss.
    #expect(robust(0, "avx512").difference(from: honest) == nil)
    #expect(robust(0.9, "avx512").difference(from: honest) == "robust_accuracy is 0.9 instead of 0.25")
    for instructionSet in [nil, "mmx"] {
      #expect(robust(0.26, instructionSet).difference(from: honest) == "robust_accuracy is 0.26 instead of 0.25")
      #expect(honest.difference(from: robust(0.26, instructionSet)) != nil)
    }
  }

  @Test func `diverged result differs on every device`() {
    let devices: [(String, String?)] = [("avx2", "a GPU"), ("avx512", nil)]
    for (instructionSet, gpu) in devices {
      let diverged = ResultSummary(
        RecordSamples.diverged(number: 0), weightsDigest: nil, instructionSet: instructionSet, gpu: gpu)
      #expect(diverged.difference(from: summary())?.hasPrefix("test_accuracy is empty instead of 1.0") == true)
      #expect(summary().difference(from: diverged) == "test_accuracy is 1.0 instead of empty")
      #expect(diverged.difference(from: diverged) == nil)
    }
  }

  @Test func `result cannot claim to be from another device`() {
    let other = summary {
      $0.test?.loss = 9
      $0.machine?.instructionSet = "avx512"
      $0.machine?.gpu = "a GPU"
    }
    #expect(other.difference(from: summary())?.hasPrefix("test_loss is 9") == true)
  }
}

/// The study's field `verify`.
struct VerifiedTrialsTests {
  private func study(_ value: String) throws -> Study {
    try StudyFile.parse(
      text: StudySamples.valid(replacing: "seed: 7", by: "seed: 7\nverify: \(value)"), name: "study.yaml")
  }

  @Test func `fraction of the trials is chosen so that workers cannot know it`() throws {
    var study = try study("0.5")
    let count = study.trials().count
    let numbers = study.selectVerifiedTrials()
    #expect(numbers.count == (count + 1) / 2 && numbers.isSubset(of: 0..<count))
    #expect((0..<100).contains { _ in study.selectVerifiedTrials() != numbers })
    study.verifiedFraction = 0.0001
    #expect(study.selectVerifiedTrials().count == 1)
    study.verifiedFraction = 1
    #expect(study.selectVerifiedTrials().count == count)
  }

  #if arch(x86_64)
    @Test func `verified trials round alike on all hosts, unless the study file says otherwise`() throws {
      let exact = try study("0.1")
      #expect(exact.trials().allSatisfy { $0.instructionSet == .avx2 && $0.requiredDevice == .cpu })
      #expect(exact.verificationNotice?.contains("bit by bit") == true)
      for line in ["instruction_set: native", "device: auto"] {
        #expect(try study("0.1\n\(line)").verificationNotice?.hasPrefix("warning: ") == true)
      }
      #expect(try study("0").trials().allSatisfy { $0.instructionSet == nil && $0.requiredDevice == nil })
    }

    @Test(arguments: [("0", "0.1"), ("0.1", "0")])
    func `study keeps its models if the field is edited`(old: String, new: String) throws {
      let begun = try study(old)
      let edited = try study(new)
      #expect(edited.keepingArithmetic(of: begun).trials().map(\.identity) == begun.trials().map(\.identity))
      #expect(try study("\(new)\ninstruction_set: avx512").keepingArithmetic(of: begun).instructionSet == .avx512)
    }
  #endif

  @Test func `no trial is verified by default`() throws {
    #expect(try StudyFile.parse(text: StudySamples.valid, name: "study.yaml").selectVerifiedTrials().isEmpty)
  }

  @Test func `invalid fraction is rejected`() {
    for value in ["1.5", "-0.1", "all"] {
      let text = StudySamples.valid(replacing: "seed: 7", by: "seed: 7\nverify: \(value)")
      #expect(StudySamples.failure(text)?.hasPrefix("study.yaml:3: verify: expected a number from 0") == true)
    }
  }
}
