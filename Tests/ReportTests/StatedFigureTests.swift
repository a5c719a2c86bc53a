import Conclusions
import Evaluation
import Foundation
import Report
import Statistics
import Studies
import StudyTestKit
import Testing
import TrialResults

/// A figure stands beside the model, the threshold and the reason that it belongs to.
@Suite struct StatedFigureTests {
  @Test func `arm that cannot see the border has no drop, and is not called better`() throws {
    var study = PatientStudy(.init(skills: [3, 3], hasMasks: false, swaps: [[0.95, 0.1], [0.9, 0.9]]))
    let measured = study.report()
    #expect(try measured.html().contains("outcome better") && measured.finding.contains("Use “arm1”"))
    for index in 5..<10 { study.records[index].trial.settings.mitigation?.centerBox = .standard }
    let report = study.report()
    let html = try report.html()
    #expect(html.contains("not applicable") && !html.contains("outcome better"))
    #expect(report.finding.hasSuffix("“arm1” cannot see the border, and gets 90.0\u{A0}% right whatever it shows."))
    #expect(report.firstScreen.table.rows[2][3] == "cannot see the border")
    #expect(report.choice == measured.choice && report.choice?.arm == "arm1")
    let scores = [report, measured].map { $0.experiment.chosenArm.mean(of: Metric(.selectionScore)) }
    #expect(scores[0] != nil && scores[0] == scores[1])
  }

  /// Each model is misled by noise of its own, which their ensemble averages out.
  @Test func `marked row on an external test set is the ensemble`() throws {
    var study = PatientStudy(.init(skills: [2], externalSkills: [[2]], foldCount: 5, hasMasks: false))
    for (number, record) in study.records.enumerated() {
      let odds = (0..<300).map { image -> Float in (image % 2 == 1 ? 1 : -1) * (image / 2 % 5 == number ? -2 : 1) }
      study.external[0].predictions["scans"]?.logits[record.trial.id] = ClassLogits(
        odds.flatMap { [0, $0] }, classCount: 2)
    }
    let table = study.report().firstScreen.table
    let column = try #require(table.rows[0].firstIndex(of: "specificity") ?? table.rows[0].indices.last)
    #expect(
      table.rows.dropFirst().map { [$0[0], $0[column]] } == [
        ["arm0", "80.0\u{A0}%"], ["* ensemble of arm0", "100\u{A0}%"],
      ])
    study.external = []
    #expect(
      study.report().firstScreen.table.caption.contains("means of single models, while predict uses their ensemble"))
  }

  @Test func `threshold beside the metrics of patients is that of patients`() throws {
    var study = PatientStudy(.init(skills: [2], trials: 1, patientCount: 40, slicesPerPatient: 2))
    study.records[0].result?.test?.operatingPoint = OperatingPoint(threshold: 0.73)
    let report = study.report()
    #expect(try report.html().contains(">0.5<") && !report.html().contains(">0.73<"))
    let table = ResultsTable(report.analysis.records, in: report.table)
    let row = Dictionary(uniqueKeysWithValues: zip(table.header, table.rows[0]))
    #expect(row["threshold"] == "0.73" && row["patient_threshold"] == "0.5")
  }

  @Test(arguments: [(nil, 1), (3, 3)] as [(Int?, Int)])
  func `equal linear probes are trained once per fold`(foldCount: Int?, count: Int) {
    let study = PatientStudy(.init(skills: [2], foldCount: foldCount, trials: 6, isLinearProbe: true))
    #expect(study.study.trials().map(\.replicate) == Array(0..<count))
  }

  @Test func `equal linear probes of a stored study count once`() {
    let study = PatientStudy(.init(trials: 3, isLinearProbe: true))
    #expect(study.report().firstScreen.table.caption.contains("with 1 model per arm."))
  }

  @Test func `more seeds are not advised for equal linear probes`() {
    var study = ShortcutFindingTests.study(
      .synthetic(.size, shortcutStrength: nil), [("a", .init()), ("b", .init())], trials: 1)
    #expect(study.report().nextStep == .trainMoreModels(field: "trials_per_arm", count: 10))
    for index in study.records.indices {
      study.records[index].trial.settings.optimizer = .lbfgs
      study.records[index].trial.settings.mitigations = []
    }
    #expect(study.report().nextStep == .useOwnImages)
  }

  @Test(arguments: [(120, true), (200, false)])
  func `undecided verdict within the margin has its reason`(patientCount: Int, isUndecided: Bool) {
    let report = PatientStudy(.init(skills: [20, 20], patientCount: patientCount, hasMasks: false)).report()
    #expect(report.verdicts == [isUndecided ? .undecided(.fewPatients) : .equivalent])
    let reason = "within the margin, but equivalence needs 100 patients, and this metric rests on 60"
    #expect(report.firstScreen.table.caption.contains(reason) == isUndecided)
  }
}
