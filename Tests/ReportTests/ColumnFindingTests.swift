import Conclusions
import Foundation
import Images
import Report
import Statistics
import Studies
import Testing

/// What a report says about columns that are associated with the class.
@Suite struct ColumnFindingTests {
  private struct File: Decodable {
    struct Column: Decodable {
      let name: String
      let effects: [Effect]
      let cells: [Cell]
      let adjustments: [Adjustment]
    }

    struct Effect: Decodable {
      let arm: String
      let difference: Double
      let followed: Bool
    }

    struct Cell: Decodable {
      let images: Int
      let patients: Int
      let accuracy: [String: Double]
    }

    struct Adjustment: Decodable {
      let reference: String
      let balanced: [String: Double]
      let overall: [String: Double]
    }

    let columns: [Column]
  }

  private func columns(_ report: StudyReport) throws -> [File.Column] {
    try JSONDecoder().decode(File.self, from: report.summaryJSON()).columns
  }

  private func text(of report: StudyReport) throws -> String {
    try #require(ReportTests.Reader.read(report.html())).text.replacing("\u{A0}", with: " ")
  }

  private func terminal(_ report: StudyReport) -> String {
    report.unwrappedSummary(directory: "out").joined(separator: "\n")
  }

  /// The first arm follows the marks, and the second is adjusted for them.
  private static func shape(foldCount: Int? = 5) -> PatientStudy.Shape {
    PatientStudy.Shape(
      skills: [2, 2], foldCount: foldCount, patientCount: 320, slicesPerPatient: 2, hasMasks: false,
      markEffects: [4, 0],
      hasAdjustedArm: true)
  }

  @Test(arguments: [5, nil]) func `models that follow a column are named, with the gain of the mitigation`(
    foldCount: Int?
  )
    throws
  {
    let study = PatientStudy(Self.shape(foldCount: foldCount))
    let report = study.report()
    let column = try #require(try columns(report).first)
    #expect(column.cells.map(\.patients) == [120, 40, 40, 120] && column.cells.map(\.images) == [240, 80, 80, 240])
    #expect(column.effects.map(\.arm) == ["arm0"] && column.effects[0].followed)

    // Each image counts once, whatever its fold, and both classes have the same weight.
    let accuracies = ["arm0", "arm1"].map { arm in column.cells.map { $0.accuracy[arm] ?? .nan } }
    let (plain, adjusted) = (accuracies[0], accuracies[1])
    let records = study.records.filter { $0.trial.arm.name == "arm0" }.compactMap(\.result)
    let outcomes = records.flatMap { zip($0.trueClasses, $0.predictions).map { $0 == $1 } }
    let pooled: Double = (3 * (plain[0] + plain[3]) + plain[1] + plain[2]) / 8
    #expect(abs(pooled - Double(outcomes.count { $0 }) / Double(outcomes.count)) < 1e-9)
    let difference: Double = (plain[0] - plain[1] + plain[3] - plain[2]) / 2
    #expect(abs(column.effects[0].difference - difference) < 1e-9)
    let adjustment = try #require(column.adjustments.first)
    let gain: Double = (adjusted.reduce(0, +) - plain.reduce(0, +)) / 4
    #expect(adjustment.reference == "arm0" && abs(adjustment.balanced["difference", default: 0] - gain) < 1e-9)
    #expect(adjustment.balanced["lower", default: 0] > 0 && adjustment.overall["lower"] != nil)

    let page = try text(of: report)
    let parts = [
      "The arm “arm0” relies on “Marks”: among images of the same class, Marks = Yes changes how often models predict",
      "Compared with “arm0”, “arm1” changes the accuracy balanced over classes and groups from",
      "These are associations", "heatsweep cannot know whether a column is a shortcut", "80 (40)",
      "If “Marks” is legitimate evidence, keep “arm0”",
    ]
    for part in parts {
      #expect(page.contains(part), "\(part)")
    }
    #expect(report.conclusions[0].choice?.arm == "arm1")
    #expect(
      report.conclusions[0].nextSteps == [.testExternally, .keep(arm: "arm0", despite: .worstGroups(column: "Marks"))])
    #expect(page.contains("Experiment scans, internal test set, by Marks, per patient."))
  }

  @Test func `groups that no model follows do not count in the score, and their arm is judged only on request`() throws
  {
    var shape = Self.shape()
    shape.skills = [2, 4]
    shape.markEffects = [0, 0]
    var study = PatientStudy(shape)
    #expect(try #require(study.report().conclusions[0].choice?.wonComparison).hardestTest == nil)
    #expect(try study.report().mainVerdict().arms.isEmpty)
    study.study.comparisons = [PlannedComparison(metric: Metric(.auroc), reference: "arm0", arm: "arm1")]
    #expect(try study.report().mainVerdict().arms.map(\.outcome) == ["better"])
  }

  @Test func `without an adjusted arm, the next step says how to add one`() {
    let report = PatientStudy(.init(skills: [2], foldCount: 5, markEffects: [4])).report()
    #expect(
      terminal(report).contains("`group: Marks` in `data`, and add `{name: adjusted, mitigation: group_adjustment}`"))
  }

  @Test func `each column that is not followed or cannot be tested gets its reason`() throws {
    var study = PatientStudy(.init(skills: [2], foldCount: 5, foldsAreSites: true, markEffects: [0]))
    study.addColumn("dx") { $0 % 2 }
    study.addColumn("typo") { $0 == 0 ? 1 : $0 % 2 }
    study.addColumn("site", kind: .site) { $0 / 2 % 5 < 2 ? 1 : 0 }
    let text = try text(of: study.report())
    let parts = [
      "No arm is shown to rely on “Marks”", "have a single value of “dx”, so that no test is possible",
      "“typo” is associated with the class, but whether models rely on it cannot be tested: too few test patients",
      "cannot be tested: each site is tested by other models",
    ]
    for part in parts {
      #expect(text.contains(part), "\(part)")
    }
    #expect(!text.contains("should not decide the class"))
  }

  @Test func `value that speaks for a class is followed if it makes models predict the other`() throws {
    let effect = try #require(
      try columns(PatientStudy(.init(skills: [2], markEffects: [-3])).report()).first?.effects.first)
    #expect(effect.followed && effect.difference < -0.3)
  }

  @Test func `worst group is that of the table, without its tiny cells`() throws {
    var study = PatientStudy(Self.shape())
    // The first patient, on whom all models are wrong, is a group of their own.
    for fold in study.datasets[0].folds.indices {
      let images = study.datasets[0].folds[fold]
      study.datasets[0].folds[fold].groups = zip(images.patientNames, images.columns[0].texts).map {
        $0 == "0" ? "x" : $1
      }
    }
    for index in study.records.indices where study.records[index].trial.fold == 0 {
      study.records[index].result?.predictions.replaceSubrange(0..<2, with: [1, 1])
    }
    let metric = Metric(.worstGroupAccuracy)
    study.study.comparisons = [PlannedComparison(metric: metric, reference: "arm0", arm: "arm1")]
    let report = study.report()
    let cells = try #require(try columns(report).first?.cells)
    let verdict = try report.mainVerdict()
    // That patient is in one of the table's cells, which changes it by a fortieth at most.
    let worst = ["arm0", "arm1"].map { arm in cells.compactMap { $0.accuracy[arm] }.min() ?? 0 }
    let found = [verdict.referenceValue, verdict.arms[0].value].map { $0 ?? .nan }
    #expect(zip(found, worst).allSatisfy { abs($0 - $1) <= 0.025 } && found[1] > 0.6, "\(found) \(worst)")
    #expect(verdict.arms[0].outcome == "better" && abs((verdict.arms[0].difference ?? 0) - found[1] + found[0]) < 1e-9)
    #expect(Set(report.completedRecords.prefix(5).map(metric.value)) == [found[0]])
  }

  @Test func `threshold of an adjusted model is not said to be chosen`() throws {
    var study = PatientStudy(.init(skills: [2], markEffects: [0], hasAdjustedArm: true))
    for index in study.records.indices {
      study.records[index].result?.operatingPoint = OperatingPoint(threshold: 0.5)
    }
    let page = try study.report().html()
    #expect(page.contains("0.5, set to the frequency of the class") && !page.contains("best balanced accuracy"))
  }

  @Test func `values that do not fit the images are ignored`() throws {
    var study = PatientStudy(Self.shape())
    study.datasets[0].folds[1].columns = [
      ImageColumn(name: "Marks", kind: .category, values: ["No", "Yes"], indices: [7])
    ]
    #expect(try columns(study.report()).isEmpty)
    #expect(try !study.report().html().contains("rely on “Marks”"))
  }
}
