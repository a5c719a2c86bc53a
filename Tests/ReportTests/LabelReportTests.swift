import Conclusions
import Report
import Testing

@Suite struct LabelReportTests {
  private let study = NullStudy(.labels, seed: 1, effect: 1.5, inAllLabels: true)

  @Test func `gain in all labels is a gain in their mean`() throws {
    let report = study.report
    let table = try #require(report.conclusions[0].labels)
    let gain = try #require(table.meanDifferences.first).difference.value
    #expect(abs(gain - (table.means[1].auroc.value - table.means[0].auroc.value)) < 1e-9)
    #expect(report.finding.contains("“arm1” is better than “arm0” in the mean AUROC of 6 labels"))
    #expect(try !report.html().contains("--experiment"))
  }

  @Test func `gain in the mean leaves out a label that has lost a model, and agrees with the other rows`() throws {
    let studies = (1...).lazy.map { NullStudy(.labels, seed: $0, effect: 1.5, inAllLabels: true) }
    let study = try #require(studies.prefix(20).first { $0.design.foldCount == 5 && $0.design.armCount == 2 })
    let table = try #require(study.reportWithFailure.conclusions[0].labels)
    let gain = try #require(table.meanDifferences.first)
    let gains = table.rows.dropLast().map { $0.arms[1].auroc.value - $0.arms[0].auroc.value }
    #expect(gain.labelCount == 5 && abs(gain.difference.value - gains.reduce(0, +) / 5) < 1e-9)
  }

  @Test func `perfect result is shown as 100`() throws {
    let rows = try #require(NullStudy(.labels, seed: 1, effect: 8).report.findings.table).rows
    #expect(rows[1][4].hasPrefix("100.0"))
  }

  @Test func `interim report has the table, but no finding`() throws {
    let report = study.interimReport
    let rows = try #require(report.findings.table).rows
    #expect(rows.count == 8 && !rows[0].contains("finding") && report.finding.hasPrefix("No verdict yet"))
    #expect(report.conclusions[0].labels?.meanDifferences == [])
    #expect(try report.html().contains("id=\"labels\""))
  }
}
