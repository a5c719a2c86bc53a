import Conclusions
import Report
import Studies
import Testing
import TrialResults

/// Results that look better than they are get a warning, and no advice.
@Suite struct WarningTests {
  @Test func `column that no patient contradicts is named as untested`() {
    var study = PatientStudy(.init(skills: [3], foldCount: 5, hasMasks: false))
    #expect(study.report().warnings.isEmpty)
    // The ill patients are from the scanners A and B, and the healthy ones from C and D.
    study.addColumn("scanner", values: ["C", "A", "D", "B"]) { $0 % 4 }
    let report = study.report()
    #expect(report.experiment.labelCopies.isEmpty && report.shortcuts.isEmpty)
    #expect(report.warningKinds == [.untested] && report.warnings[0].text.contains("“scanner”"))
  }

  @Test func `better arm that guesses is not advised`() {
    let shape = PatientStudy.Shape(skills: [0.8, 0], hasMasks: false, swaps: [[1, 0], [1, 1]], seed: 3)
    let report = PatientStudy(shape).report()
    #expect(report.verdicts == [.better] && report.choice?.arm == "arm1" && !report.conclusions[0].isAtChance)
    #expect(report.advisedArms.isEmpty)
  }

  @Test func `better arm is not advised if its images were stamped`() throws {
    var study = PatientStudy(.init(skills: [1, 3], foldCount: 5, hasMasks: false))
    #expect(study.report().advisedArms == ["arm1"])
    var dataset = try #require(study.study.experiments[0].source.customDataset)
    dataset.settings.stampedClass = "malignant"
    study.study.experiments[0].source = .custom(dataset)
    let report = study.report()
    #expect(report.verdicts == [.better] && report.choice?.arm == "arm1" && report.advisedArms.isEmpty)
  }

  @Test func `label that is not learned is named although the mean is above chance`() throws {
    let report = try StudyReport(
      labels: [3, 0, 3].map { PatientStudy(.init(skills: [$0], foldCount: 5, hasMasks: false, seed: 3)) })
    #expect(report.findingKinds == [.result])
    #expect(report.warningKinds == [.finding] && report.warnings[0].text.hasSuffix(": “B”."))
  }

  @Test(arguments: [(Metric.swapAccuracy, [Warning.Kind.incomplete]), (.testAccuracy, [])])
  func `planned metric has a warning if no model has a value`(metric: Metric, kinds: [Warning.Kind]) {
    var study = PatientStudy(.init(foldCount: 5, hasMasks: false))
    study.study.experiments[0].evaluation.swapTest = .always
    study.study.comparisons = [PlannedComparison(metric: metric, reference: "arm0", arm: "arm1")]
    #expect(study.report().warningKinds == kinds)
  }
}
