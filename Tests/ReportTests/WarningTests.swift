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

  @Test(arguments: [(0.003, true), (0.5, false)])
  func `localizer that misses the masks is a warning`(dice: Double, isWarning: Bool) {
    var study = PatientStudy(.init(skills: [3], foldCount: 5))
    for index in study.records.indices {
      study.records[index].result?.regionOverlap = RegionOverlap(dice: dice, missingFraction: 0)
    }
    #expect(study.report().warnings.contains { $0.text.contains("not learned to find the regions") } == isWarning)
  }

  @Test func `better arm that guesses is not advised`() {
    let shape = PatientStudy.Shape(skills: [0.8, 0], hasMasks: false, swaps: [[1, 0], [1, 1]], seed: 3)
    let report = PatientStudy(shape).report()
    #expect(report.verdicts == [.better] && report.choice?.arm == "arm1" && !report.conclusions[0].isAtChance)
    #expect(report.advisedArms.isEmpty)
  }

  @Test func `better arm is not advised if it relies on a shortcut that may explain its lead`() {
    let report = PatientStudy(.init(skills: [0.5, 2], foldCount: 5, hasMasks: false, markEffects: [0, 4])).report()
    #expect(report.verdicts == [.better] && report.choice?.arm == "arm1" && report.followed == ["arm1: Marks"])
    #expect(report.advisedArms.isEmpty)
  }

  @Test func `warning about another test set than that of the table names it`() {
    let report = PatientStudy(.init(skills: [3, 1.5], externalSkills: [[0.5, 2]], foldCount: 5)).report()
    #expect(report.verdicts == [.better])
    #expect(report.warnings.contains { $0.text.contains("is worse than “arm0” in AUROC on the study’s own test") })
  }

  @Test func `label without a model is not said to guess`() throws {
    let shapes = [[], Set(0..<5)].map { PatientStudy.Shape(skills: [3], foldCount: 5, hasMasks: false, failed: $0) }
    #expect(try !StudyReport(labels: shapes.map(PatientStudy.init)).warningKinds.contains(.finding))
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
