import Conclusions
import Datasets
import Documents
import Foundation
import Images
import Mitigations
import Report
import Statistics
import Studies
import StudyTestKit
import Testing
import TrialResults

/// The rules that choose a model, on made-up results.
@Suite struct ConclusionTests {
  /// - Parameter skill: that of the other arms. By default, the reference is significantly better on original images.
  private func photographs(_ swaps: [[Double]], skill: Double = 2.5, external: [[Double]] = []) -> PatientStudy {
    let skills = swaps.indices.map { $0 == 0 ? 4 : skill }
    return PatientStudy(
      .init(skills: skills, externalSkills: external, foldCount: 5, hasMasks: false, isLinearProbe: true, swaps: swaps))
  }

  private func conclusion(_ shape: PatientStudy.Shape) -> Conclusion {
    PatientStudy(shape).report().conclusions[0]
  }

  @Test func `arm that does best under the swap is chosen, and its cost is named`() throws {
    let conclusion = photographs([[1, 0.5], [1, 0.8125], [1, 0.9375]]).report().conclusions[0]
    let won = try #require(conclusion.choice?.wonComparison)
    #expect(conclusion.shortcuts.map(\.test) == [.swap] && conclusion.mainResult == .higherScore(comparison: won))
    #expect(conclusion.choice?.arm == "arm2" && won.originalGain < -0.03)
    #expect(won.defaultArm.misledAccuracy == 0.5 && won.challenger.misledAccuracy == 0.9375)
    #expect(conclusion.caveats.contains(.swapIsNoEstimate))
    #expect(conclusion.nextSteps == [.testExternally, .keep(arm: "arm0", despite: .swap)])
  }

  @Test func `arm that is hardly better is no mitigation`() {
    let conclusion = photographs([[1, 0.625], [1, 0.6875]]).report().conclusions[0]
    #expect(conclusion.shortcuts.map(\.test) == [.swap] && conclusion.choice?.reason == .reference)
    guard case .unmitigated(arm: "arm1", _) = conclusion.mainResult else {
      Issue.record("\(conclusion.mainResult)")
      return
    }
  }

  /// The gap of 19 points is significant, but its interval reaches below 10.
  @Test(arguments: [(4.0, "arm1"), (1.6, "arm0")])
  func `gain under the swap counts only if it exceeds the cost`(skill: Double, chosen: String) {
    let conclusion = photographs([[1, 0.8125], [1, 0.9375]], skill: skill).report().conclusions[0]
    #expect(conclusion.choice?.arm == chosen && conclusion.shortcuts.isEmpty, "\(conclusion.mainResult)")
  }

  @Test func `small gain at a small cost chooses no mitigation`() {
    #expect(photographs([[1, 0.9375], [1, 1]], skill: 3).report().conclusions[0].choice?.reason == .reference)
  }

  @Test func `loss that the control shares is no reliance, but still a failure`() {
    let conclusion = photographs([[0.625, 0.5625], [1, 1]]).report().conclusions[0]
    #expect(conclusion.shortcuts.isEmpty && conclusion.choice?.wonComparison?.decidingTest == .swap)
  }

  @Test func `photographs without objects get no all-clear`() {
    var study = photographs([[1, 0.5], [1, 1]])
    for index in study.records.indices where study.records[index].trial.fold != 0 {
      study.records[index].result?.swap = .skipped(because: .noObjects)
    }
    let report = study.report()
    let conclusion = report.conclusions[0]
    #expect(conclusion.shortcuts.isEmpty && conclusion.choice?.arm == "arm0")
    #expect(conclusion.qualifications == [.untestedBackground(obstacle: .noObjects)])
    let lines = report.unwrappedSummary()
    #expect(lines[0].hasPrefix("Keep “arm0”") && lines[1].hasPrefix("The background was not tested"), "\(lines)")
  }

  @Test func `external test that speaks against the choice is the headline, and changes nothing`() {
    let swaps = [[1, 0.5], [1, 1]]
    let conclusion = photographs(swaps, external: [[4, 1], [4, 4]]).report().conclusions[0]
    #expect(conclusion.choice == photographs(swaps).report().conclusions[0].choice)
    #expect(conclusion.testSet == "hospital0" && conclusion.nextSteps == [.predictInstead(arm: "arm0")])
    guard case .contradicted(let better) = conclusion.mainResult else {
      Issue.record("\(conclusion.mainResult)")
      return
    }
    #expect(better.arm == "arm0" && better.reference == "arm1" && better.gain > 0.15)
  }

  @Test func `best configuration of a search is a mitigation, although it is of another round than the reference's`() {
    let swaps = [[1, 0.5], [1, 0.9375]]
    var study = PatientStudy(.init(foldCount: 5, trials: 10, hasMasks: false, swaps: swaps))
    for (index, trial) in study.study.trials(takingLearningRatesInTurn: [1e-3, 1e-2]).enumerated() {
      study.records[index].trial = trial
      for epoch in study.records[index].result?.epochs.indices ?? 0..<0 {
        study.records[index].result?.epochs[epoch].setValidationAccuracy((5..<15).contains(index) ? 0.6 : 0.9)
      }
    }
    let choice = study.report().conclusions[0].choice
    #expect(choice?.arm == "arm1" && choice?.trials == study.records.suffix(5).map(\.trial.id))
  }

  @Test func `settings that a search has rejected do not speak against its choice`() throws {
    var study = PatientStudy(.init(externalSkills: [[0, 4]], trials: 12))
    for (index, trial) in study.study.trials(takingLearningRatesInTurn: [1e-3, 1e-2, 1e-1]).enumerated() {
      study.records[index].trial = trial
    }
    let before = study.report().conclusions[0]
    #expect(study.study.experiments[0].isSearch && before.nextSteps == [.predictInstead(arm: "arm1")])
    // Only the chosen models become as good as those of the other arm.
    var stored = try #require(study.external[0].predictions["scans"])
    for trial in try #require(before.choice).trials {
      stored.logits[trial] = stored.logits[trial.replacing("arm0", with: "arm1")]
    }
    study.external[0].add(stored, of: study.study.experiments[0], records: study.records)
    let mainResult = study.report().conclusions[0].mainResult
    if case .contradicted = mainResult { Issue.record("\(mainResult)") }
  }

  @Test func `each external test set has its own figure and its own harm`() {
    let conclusion = conclusion(.init(externalSkills: [[1.5, 0], [20, 20]]))
    #expect(conclusion.externalResults.map(\.testSet) == ["hospital0", "hospital1"])
    #expect(conclusion.externalResults.map { $0.value > 0.999 } == [false, true])
    #expect(conclusion.testSet == "hospital1" && conclusion.differences.map(\.outcome) == [.equivalent])
    let harms = conclusion.caveats.flatMap { caveat -> [Difference] in
      if case .harm(let differences) = caveat { differences } else { [] }
    }
    #expect(harms.map { [$0.arm, $0.testSet] } == [["arm1", "hospital0"]])
  }

  @Test(arguments: [(-0.3, true), (0.8, true), (3, false)])
  func `model that fails on external images is not sent on to predict`(skill: Double, isLost: Bool) {
    let conclusion = conclusion(.init(skills: [3, 3], externalSkills: [[skill, skill]]))
    #expect(conclusion.nextSteps == [isLost ? .trainOnExternalImages : .predict])
    #expect(conclusion.leadingCaveats.contains { if case .externalLoss = $0 { true } else { false } } == isLost)
  }

  @Test func `failure on an external test set is the headline, and has its own tables`() throws {
    var study = PatientStudy(.init(skills: [3, 3], externalSkills: [[3, 3]]))
    var stored = try #require(study.external[0].predictions["scans"])
    let alwaysBenign = stored.trueClasses.flatMap { _ -> [Float] in [1, 0] }
    stored.logits = stored.logits.mapValues { _ in ClassLogits(alwaysBenign, classCount: 2) }
    study.external[0].add(stored, of: study.study.experiments[0], records: study.records)
    let report = study.report()
    let lines = report.unwrappedSummary()
    #expect(
      lines[0].contains(/^All arms are far worse on “hospital0”: AUROC falls .*“arm0” and from .*“arm1”/), "\(lines)")
    #expect(lines[1] == "The arm “arm0” finds none of the 150 cases of “malignant” in “hospital0”.")
    let captions = try report.html().matches(of: /<caption>(.*?)<\/caption>/).map { String($0.1) }
    for table in ["confusion matrix", "the most confident errors"] {
      for testSet in ["external test set “hospital0”", "internal test set"] {
        #expect(captions.contains { $0.contains("\(testSet), \(table)") }, "\(testSet), \(table)")
      }
    }
  }

  @Test func `headline has at most two lines, however long the names are`() {
    var study = PatientStudy(.init(markEffects: [4, 4]))
    study.addColumn(
      String(repeating: "A long name ", count: 3), values: ["Never marked", "Marked by a pen"], value: PatientStudy.mark
    )
    let lines = study.report().summary()
    #expect(lines[0].contains("relies on") && lines.dropFirst().prefix { $0.hasPrefix("  ") }.count <= 1, "\(lines)")
  }

  @Test func `sensitivity is that of the positive class, wherever it stands`() throws {
    func sensitivity(positiveClass: Int) throws -> Double? {
      var format = ImageFormat(height: 1, width: 1, classes: ["abnormal", "normal"], segments: [])
      format.positiveClass = positiveClass
      let predictions = ClassifierPredictions(
        classCount: 2, trueClasses: [0, 0, 1, 1], predictedClasses: [0, 1, 1, 1], logits: [1, 0, 0, 1, 0, 2, 0, 3])
      return PredictionMetrics(try #require(predictions), format: format).overall[.sensitivity]?.value
    }

    #expect(try sensitivity(positiveClass: 0) == 0.5 && sensitivity(positiveClass: 1) == 1)
    let logits: [[Float]] = (0..<200).map { [0, Float($0 % 2) + Float($0) / 50] }
    let rule = DecisionRule(logits: logits, classes: (0..<200).map { $0 % 2 })
    let sensitive = try #require(rule.withSensitivity(0.95, positiveClass: 0))
    #expect((95...97).contains(stride(from: 0, to: 200, by: 2).count { sensitive(logits[$0]).classIndex == 0 }))
  }

  @Test func `caveat keeps a name with a period, in the terminal and in status`() {
    var study = PatientStudy(.init(externalSkills: [[1.5, 1.5]]))
    study.external[0].name = "St. Mary"
    study.external[0].warnings = [DatasetWarning("2 images do not count.", details: "They are a and b.")]
    let report = study.report()
    let line = "caveat: External test set “St. Mary”: 2 images do not count."
    #expect(report.summary().contains(line) && report.findings.statusSentences(hasVerdict: true).contains(line))
  }

  @Test func `pairs that differ in instruction set or build are named, unlike replicates that do`() {
    func caveats(machine: (_ arm: Int, _ replicate: Int) -> MachineInfo) -> [String] {
      var study = PatientStudy(.init(patientCount: 40))
      for index in study.records.indices {
        study.records[index].result?.machine = machine(index / 5, index % 5)
      }
      return study.report().unwrappedSummary().filter { $0.contains("pairs were trained") }
    }

    func machine(isWide: Bool, build: String = "a1") -> MachineInfo {
      MachineInfo(cpu: "A CPU", instructionSet: isWide ? "avx512" : "avx2", threads: 1, build: build)
    }

    #expect(caveats { _, replicate in machine(isWide: replicate < 2, build: "\(replicate)") } == [])
    #expect(
      caveats { arm, replicate in machine(isWide: arm == 1 && replicate < 2) }
        == ["caveat: The models of 2 of 5 pairs were trained with different instruction sets, avx2 and avx512."])
    #expect(
      caveats { arm, _ in machine(isWide: true, build: "a\(arm)") }
        == ["caveat: The models of 5 of 5 pairs were trained by different builds of heatsweep, a0 and a1."])
  }

  @Test func `heatmaps that pooling confines are not credited to a loss`() {
    var study = PatientStudy(.init())
    study.study.experiments[0].arms[1].mitigations = [MitigationSettings(.camVariance)]
    study.study.comparisons = [PlannedComparison(metric: .hirescamInside, reference: "arm0", arm: "arm1")]
    #expect(study.report().conclusions[0].caveats.contains(.pooledHeatmaps(arms: ["arm1"])))
  }

  @Test func `sweep over a weight begins with the front of its configurations`() throws {
    let swaps = [[1, 0.5], [1, 0.625], [1, 0.875]]
    var study = PatientStudy(.init(skills: [4, 1, 2], foldCount: 5, hasMasks: false, swaps: swaps))
    study.study.experiments[0].arms[2].mitigations[0].weight = 7
    for (index, trial) in study.study.trials().enumerated() {
      study.records[index].trial = trial
    }
    let (report, directory) = try study.write()
    defer { try? FileManager.default.removeItem(at: directory) }
    #expect(try report.html().firstMatch(of: /<figure id="([^"]*)"/)?.1 == "scans-pareto")
    let rows = try CSVTable(path: directory.appending(path: "figures/scans-pareto.csv").path).rows.map(\.cells)
    #expect(rows.map { Array($0[1...3]) } == [["arm0", "5", "true"], ["arm1", "5", "false"], ["arm2", "5", "true"]])
    for (row, swap) in zip(rows, swaps) {
      let numbers = row.suffix(3).compactMap(Double.init)
      #expect(abs(numbers[0] - swap[1]) < 1e-6 && numbers[1] < swap[1] && numbers[2] > swap[1])
    }
  }
}
