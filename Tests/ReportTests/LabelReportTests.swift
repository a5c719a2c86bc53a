import Conclusions
import Foundation
import Report
import Studies
import Testing

/// Studies with several labels.
@Suite struct LabelReportTests {
  /// Returns labels in all of which the second arm is better.
  private func labels(_ count: Int, patientCount: Int = 120) -> [PatientStudy] {
    (1...count).map {
      PatientStudy(
        .init(skills: [1, 2.5], foldCount: 5, patientCount: patientCount, hasMasks: false, seed: UInt64($0)))
    }
  }

  @Test func `gain in all labels is a gain in their mean`() throws {
    let report = try StudyReport(labels: labels(3))
    let means = try ["arm0", "arm1"].map { try #require(report.task.estimate(of: $0, by: Metric(.auroc))).value }
    let gain = try #require(report.differences[0].difference)
    #expect(abs(gain - (means[1] - means[0])) < 1e-9 && report.verdicts == [.better])
    #expect(report.conclusions.map(\.findings) == [[.comparison(difference: report.differences[0])]])
    report.checkFirstScreen()
  }

  @Test func `gain in the mean is the mean of the gains, although a label has lost a model`() throws {
    var labels = labels(3)
    labels[2].records[9].state = .failed
    labels[2].records[9].result = nil
    let report = try StudyReport(labels: labels)
    let gains = report.task.experiments.map { $0.verdicts(on: $0.testSets[0])[0].gain }
    #expect(abs(report.task.verdicts[0].gain - gains.reduce(0, +) / 3) < 1e-9)
    #expect(report.nextStep == .retry && report.warningKinds.contains(.incomplete))
  }

  @Test func `interim report has the table, but no verdict`() throws {
    var labels = labels(2)
    labels[1].records.removeLast()
    let report = try StudyReport(labels: labels)
    #expect(report.findingKinds == [.incomplete] && report.verdicts == [.undecided(.pending)])
    #expect(report.firstScreen.table.rows.map(\.first) == ["label", "A", "B", "mean"])
  }

  @Test func `interim report plots no differences`() throws {
    let study = PatientStudy(.init(skills: [1, 2, 3], trials: 4))
    #expect(try study.report().html().contains("-forest-plot"))
    let interim = StudyReport(
      study: study.study, studyText: "", records: Array(study.records.dropLast()),
      datasets: study.datasets, versions: SyntheticStudy.versions, expectsMoreResults: true)
    #expect(try !interim.html().contains("-forest-plot"))
  }

  /// The first rate suits one label, and the second rate the other two. The arms themselves do not differ.
  @Test func `reference has the same values of a list, whatever the order of the labels`() throws {
    let labels = try [[2, 0.2], [0.2, 3], [0.2, 3]].enumerated().map { number, skills in
      var label = PatientStudy(
        .init(skills: skills + skills, trials: 3, patientCount: 120, hasMasks: false, seed: UInt64(number + 1)))
      try label.replaceArms(by: "learning_rate: [1e-3, 0.1], arms: [{name: a}, {name: b, optimizer: sgd}]")
      return label
    }
    let names = labels[0].study.experiments[0].arms.map(\.name)
    let reports = try [labels, labels.reversed()].map { try StudyReport(labels: $0) }
    for report in reports {
      #expect(report.task.armNames[0] == names[1] && !report.verdicts.contains(.better))
      #expect(
        report.differences.suffix(2).map { [$0.arm, $0.reference] } == [[names[2], names[0]], [names[3], names[1]]])
      report.checkFirstScreen()
    }
    #expect(reports[0].finding == reports[1].finding && reports[0].verdicts == reports[1].verdicts)
    #expect(zip(reports[0].task.verdicts, reports[1].task.verdicts).allSatisfy { abs($0.gain - $1.gain) < 1e-9 })
    #expect(reports[0].choices.map(\.arm) == [names[0], names[1], names[1]])
    #expect(reports[1].choices.map(\.arm) == [names[1], names[1], names[0]])
  }

  @Test func `column that lists the labels is not tested`() throws {
    var labels = labels(3, patientCount: 40)
    for index in labels.indices {
      labels[index].addColumn("target", values: ["none", "this", "other", "both"]) { $0 % 4 }
      labels[index].addColumn("Marks", value: PatientStudy.mark)
    }
    for label in try StudyReport(labels: labels).task.experiments {
      #expect(label.labelCopies == ["target"] && label.columns.map(\.column.name) == ["Marks"])
    }
  }

  @Test func `number of tables does not grow with the labels`() throws {
    let label = PatientStudy(
      .init(foldCount: 3, trials: 3, patientCount: 60, markEffects: [4, 0], hasAdjustedArm: true))
    let counts = try [2, 7].map {
      try StudyReport(labels: Array(repeating: label, count: $0)).html().components(separatedBy: "<table").count - 1
    }
    #expect(counts[0] == counts[1] && counts[1] <= 23, "\(counts)")
  }
}
