import Conclusions
import Datasets
import Documents
import Evaluation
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

  @Test func `arm that does best under the swap is chosen, and its cost is named`() throws {
    let report = photographs([[1, 0.5], [1, 0.8125], [1, 0.9375]]).report()
    #expect(report.shortcuts.map(\.metric) == [.swapAccuracy] && report.verdicts == [.better, .better])
    #expect(report.differences[1].referenceMean == 0.5 && report.differences[1].armMean == 0.9375)
    #expect(report.choice?.arm == "arm2" && report.advisedArms == ["arm2"] && report.choice?.reason == .better)
    #expect(report.firstScreen.table.rows[0].contains("balanced accuracy"))
  }

  @Test func `chosen arm that relies on the border too has its own figure`() {
    let report = photographs([[1, 0.25], [1, 0.625]], skill: 4).report()
    #expect(report.choice?.arm == "arm1" && report.finding.contains("“arm1” then gets 62.5"), "\(report.finding)")
  }

  @Test func `arm that is hardly better is no mitigation`() {
    let report = photographs([[1, 0.625], [1, 0.6875]]).report()
    #expect(report.shortcuts.map(\.metric) == [.swapAccuracy] && report.choice?.reason == .default)
    #expect(report.verdicts == [.undecided(.fewPatients)])
  }

  /// The gap of 19 points is significant, but its interval reaches below 10.
  @Test(arguments: [(4.0, "arm1"), (1.6, "arm0")])
  func `gain under the swap counts only if it exceeds the cost`(skill: Double, chosen: String) {
    let report = photographs([[1, 0.8125], [1, 0.9375]], skill: skill).report()
    #expect(report.choice?.arm == chosen && report.shortcuts.isEmpty)
    #expect(report.warningKinds.contains(.untested) == (chosen == "arm0"))
  }

  @Test func `small gain at a small cost chooses no mitigation`() {
    #expect(photographs([[1, 0.9375], [1, 1]], skill: 3).report().choice?.reason == .default)
  }

  @Test func `loss that the control shares is no reliance, but still a failure`() {
    let report = photographs([[0.625, 0.5625], [1, 1]], skill: 4).report()
    #expect(report.shortcuts.isEmpty && report.choice?.arm == "arm1")
    let costly = photographs([[0.625, 0.5625], [1, 1]]).report()
    #expect(costly.verdicts == [.worse] && costly.choice?.arm == "arm0")
  }

  @Test func `photographs without objects get no all-clear`() {
    var study = photographs([[1, 0.5], [1, 1]])
    for index in study.records.indices where study.records[index].trial.fold != 0 {
      study.records[index].result?.test?.versions = [:]
      study.records[index].result?.test?.obstacles["swap"] = .noObjects
    }
    let report = study.report()
    #expect(report.shortcuts.isEmpty && report.choice?.arm == "arm0")
    let screen = report.summary(directory: "out", studyFile: "study.yaml").joined(separator: " ")
    #expect(screen.split(separator: " ").joined(separator: " ").contains("looked for, and most images have no object"))
  }

  @Test func `earlier external test that speaks against the choice is a warning, and changes nothing`() {
    let swaps = [[1, 0.5], [1, 1]]
    let report = photographs(swaps, external: [[4, 1], [4, 4]]).report()
    #expect(report.choice?.arm == "arm1" && report.choice == photographs(swaps).report().choice)
    #expect(report.warningKinds.first == .finding && report.gaps.map(\.testSet) == ["hospital0"])
    #expect(report.warningKinds.contains(.harm) && report.advisedArms.isEmpty)
  }

  @Test func `reference that holds up on external images where the chosen arm fails is the next step`() {
    let report = photographs([[1, 0.5], [1, 1]], external: [[4, 1]]).report()
    #expect(report.choice?.arm == "arm1" && report.verdicts == [.worse])
    #expect(report.nextStep == .predict(arm: "arm0"))
  }

  @Test func `arm that beats the chosen one, but not chance, is not the next step`() {
    let report = photographs([[1, 0.5], [1, 1]], external: [[-0.5, -4]]).report()
    #expect(report.verdicts == [.worse] && report.nextStep == .addCounterexamples)
  }

  @Test func `winners of different rounds are compared`() throws {
    let swaps = [[1, 0.5], [1, 0.9375]]
    var study = PatientStudy(.init(foldCount: 5, trials: 10, hasMasks: false, swaps: swaps))
    for (index, trial) in study.study.trials(takingLearningRatesInTurn: [1e-3, 1e-2]).enumerated() {
      study.records[index].trial = trial
      for epoch in study.records[index].result?.epochs.indices ?? 0..<0 {
        study.records[index].result?.epochs[epoch].setValidationAccuracy((5..<15).contains(index) ? 0.6 : 0.9)
      }
    }
    let experiment = study.report().experiment
    let challenge = try #require(experiment.challenges.first)
    #expect(experiment.members(of: challenge.arm).map(\.trial.id) == study.records.suffix(5).map(\.trial.id))
    #expect(challenge.gain > 0.1 && challenge.verdict == .better)
    #expect(study.report().verdicts == [.undecided(.optimistic)])
  }

  @Test func `settings that a search has rejected do not speak against its choice`() throws {
    var study = PatientStudy(.init(externalSkills: [[0, 4]], trials: 12))
    for (index, trial) in study.study.trials(takingLearningRatesInTurn: [1e-3, 1e-2, 1e-1]).enumerated() {
      study.records[index].trial = trial
    }
    let before = study.report()
    #expect(study.study.experiments[0].isSearch && before.nextStep == .predict(arm: "arm1"))
    // Only the chosen models become as good as those of the other arm.
    var stored = try #require(study.external[0].predictions["scans"])
    for trial in try #require(before.choice).trials {
      stored.logits[trial] = stored.logits[trial.replacing("arm0", with: "arm1")]
    }
    study.external[0].add(stored, of: study.study.experiments[0], records: study.records)
    #expect(study.report().nextStep == .predict(arm: nil))
  }

  @Test func `each external test set has its own figure and its own harm`() {
    let report = PatientStudy(.init(externalSkills: [[1.5, 0], [20, 20]])).report()
    let sets = report.experiment.testSets.dropFirst()
    #expect(sets.map { $0.arms[0].mean(of: $0.metric) == 1 } == [false, true])
    #expect(sets.flatMap(report.experiment.verdicts).map(\.verdict) == [.worse, .equivalent])
    #expect(report.task.testSet.name == "hospital1" && Set(report.warningKinds) == [.harm, .untested])
  }

  @Test(arguments: [(-0.3, NextStep.addCounterexamples), (0.8, .addCounterexamples), (3, .predict(arm: nil))])
  func `model that fails on external images is not sent on to predict`(skill: Double, step: NextStep) {
    let report = PatientStudy(.init(skills: [3, 3], externalSkills: [[skill, skill]])).report()
    #expect(report.nextStep == step && report.gaps.map(\.testSet) == (skill < 3 ? ["hospital0"] : []))
  }

  @Test func `failure on an external test set is the headline, and has its own tables`() throws {
    var study = PatientStudy(.init(skills: [3, 3], externalSkills: [[3, 3]]))
    var stored = try #require(study.external[0].predictions["scans"])
    let alwaysBenign = stored.trueClasses.flatMap { _ -> [Float] in [1, 0] }
    stored.logits = stored.logits.mapValues { _ in ClassLogits(alwaysBenign, classCount: 2) }
    study.external[0].add(stored, of: study.study.experiments[0], records: study.records)
    let report = study.report()
    #expect(
      report.findingKinds.prefix(2) == [.generalizationGap, .chance]
        && report.warningKinds == [.finding, .harm, .untested])
    #expect(report.task.testSet.arms[0].missedClasses.map(\.name) == ["malignant"])
    let captions = try report.html().matches(of: /<caption>(.*?)<\/caption>/).map { String($0.1) }
    for table in ["Confusion matrix", "most confident errors"] {
      for testSet in ["external test set “hospital0”", "internal test set"] {
        #expect(captions.contains { $0.contains(testSet) && $0.contains(table) }, "\(testSet), \(table)")
      }
    }
  }

  @Test func `sensitivity is that of the positive class, wherever it stands`() throws {
    func sensitivity(positiveClass: Int) throws -> Double? {
      var format = ImageFormat(height: 1, width: 1, classes: ["abnormal", "normal"], segments: [])
      format.positiveClass = positiveClass
      let result = TestResult(trueClasses: [0, 0, 1, 1], predictedClasses: [0, 1, 1, 1])
      return result.test(format: format).estimate(of: .sensitivity)?.value
    }

    #expect(try sensitivity(positiveClass: 0) == 0.5 && sensitivity(positiveClass: 1) == 1)
    let logits: [[Float]] = (0..<200).map { [0, Float($0 % 2) + Float($0) / 50] }
    let rule = DecisionRule(logits: logits, classes: (0..<200).map { $0 % 2 })
    let sensitive = try #require(rule.withSensitivity(0.95, positiveClass: 0))
    #expect((95...97).contains(stride(from: 0, to: 200, by: 2).count { sensitive(logits[$0]).classIndex == 0 }))
  }

  @Test func `warning about an external test set keeps a name with a period`() {
    var study = PatientStudy(.init(externalSkills: [[1.5, 1.5]]))
    study.external[0].name = "St. Mary"
    study.external[0].warnings = [DatasetWarning("2 images do not count.", details: "They are a and b.")]
    let report = study.report()
    #expect(report.warningKinds == [.dataset, .untested] && report.warnings.first?.details == "They are a and b.")
    #expect(report.firstScreen.warnings.prefix(1) == ["Test set “St. Mary”: 2 images do not count."])
  }

  @Test func `pairs that differ in instruction set or build are named, unlike replicates that do`() {
    func warnings(machine: (_ arm: Int, _ replicate: Int) -> MachineInfo) -> [Warning.Kind] {
      var study = PatientStudy(.init(patientCount: 40))
      for index in study.records.indices {
        study.records[index].result?.machine = machine(index / 5, index % 5)
      }
      return study.report().warningKinds
    }

    func machine(isWide: Bool, build: String = "a1") -> MachineInfo {
      MachineInfo(cpu: "A CPU", instructionSet: isWide ? "avx512" : "avx2", threads: 1, build: build)
    }

    #expect(warnings { _, replicate in machine(isWide: replicate < 2, build: "\(replicate)") } == [.untested])
    #expect(warnings { arm, replicate in machine(isWide: arm == 1 && replicate < 2) } == [.untested, .mixed])
    #expect(warnings { arm, _ in machine(isWide: true, build: "a\(arm)") } == [.untested, .mixed])
  }

  @Test func `heatmaps that pooling confines are not credited to a loss`() {
    var study = PatientStudy(.init())
    study.study.experiments[0].arms[1].settings.mitigations = [MitigationSettings(.camVariance)]
    study.study.comparisons = [PlannedComparison(metric: .hirescamInside, reference: "arm0", arm: "arm1")]
    #expect(study.report().warningKinds.contains(.heatmaps))
  }

  @Test func `sweep over a weight shows the front of its configurations`() throws {
    let swaps = [[1, 0.5], [1, 0.625], [1, 0.875]]
    var study = PatientStudy(.init(skills: [4, 1, 2], foldCount: 5, hasMasks: false, swaps: swaps))
    study.study.experiments[0].arms[2].settings.mitigations[0].weight = 7
    for (index, trial) in study.study.trials().enumerated() {
      study.records[index].trial = trial
    }
    let (report, directory) = try study.write()
    defer { try? FileManager.default.removeItem(at: directory) }
    #expect(try report.html().contains(#"<figure id="scans-pareto""#))
    let rows = try CSVTable(path: directory.appending(path: "figures/scans-pareto.csv").path).rows.map(\.cells)
    #expect(rows.map { Array($0[1...3]) } == [["arm0", "5", "true"], ["arm1", "5", "false"], ["arm2", "5", "true"]])
    for (row, swap) in zip(rows, swaps) {
      let numbers = row.suffix(3).compactMap(Double.init)
      #expect(abs(numbers[0] - swap[1]) < 1e-6 && numbers[1] < swap[1] && numbers[2] > swap[1])
    }
  }
}
