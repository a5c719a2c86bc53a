import Conclusions
import DatasetSources
import Evaluation
import Foundation
import Images
import Report
import Statistics
import Studies
import StudyTestKit
import Testing
import TrialResults

/// Metrics of predictions and confusion matrices in the report and in `summary.json`.
@Suite struct PredictionSectionTests {
  /// A study with predictions for 40 images of some classes, of which a tenth is wrong.
  private func study(classes: Int) -> SyntheticStudy {
    var study = SyntheticStudy(trials: [3])
    let names = (1...classes).map { "class \($0)" }
    let format = ImageFormat(height: 128, width: 128, classes: names, segments: [])
    let dataset = CustomDataset(
      settings: DatasetSettings(source: .files(.folder("photos"))), seed: 1, format: format,
      counts: study.study.experiments[0].images, digest: "")
    study.study.experiments[0].source = .custom(dataset)
    for index in study.records.indices where study.records[index].result?.test != nil {
      study.records[index].trial.experiment.source = .custom(dataset)
      let trueClasses = (0..<40).map { $0 % classes }
      let predictions = trueClasses.enumerated().map { $0 % 10 == 3 ? ($1 + 1) % classes : $1 }
      study.records[index].result?.test?.trueClasses = trueClasses
      study.records[index].result?.test?.predictedClasses = predictions
      let interval = ConfidenceInterval(lower: 0.72, upper: 0.98, confidence: 0.95)
      study.records[index].result?.test?.totals[""]?["auroc"] = Estimate(value: 0.875, interval: interval)
      study.records[index].result?.test?[total: Metric(.calibrationError)] = 0.0625
      study.records[index].result?.test?[total: Metric(.specificity), of: "class \(names[0])"] = 0.8125
    }
    return study
  }

  @Test func `report has tables by arm and class`() throws {
    let text = try #require(ReportTests.Reader.read(study(classes: 3).report().html())).text
    for part in ["AUROC", "87.5\u{A0}%", "81.2\u{A0}%"] {
      #expect(text.contains(part), "\(part)")
    }
  }

  @Test func `single model has the interval over the images`() throws {
    let report = PatientStudy(.init(skills: [1.5], trials: 1, patientCount: 40)).report()
    let interval = try #require(report.task.estimate(of: "arm0", by: Metric(.auroc))?.interval)
    #expect((0.1...0.4).contains(interval.upper - interval.lower))
  }

  @Test(arguments: [(2, "predicted classes"), (10, "predicted classes"), (20, "most frequent wrong")])
  func `confusion matrix is readable for any number of classes`(classes: Int, caption: String) throws {
    let report = study(classes: classes).report()
    let page = try #require(ReportTests.Reader.read(report.html()))
    #expect(page.text.contains(caption))
    let summary = try #require(JSONSerialization.jsonObject(with: report.summaryJSON()) as? [String: Any])
    let arm = try #require((summary["arms"] as? [[String: Any]])?.first)
    let matrix = try #require(arm["confusion_matrix"] as? [[Int]])
    #expect(matrix.count == classes && matrix.joined().reduce(0, +) == 40)
    #expect(matrix.indices.reduce(0) { $0 + matrix[$1][$1] } == 36)
  }

  @Test(arguments: [2, 3]) func `confusion matrix of more than two classes needs no click`(classes: Int) throws {
    let html = try study(classes: classes).report().html()
    let before = html[..<(try #require(html.firstRange(of: "Confusion matrix of the chosen arm"))).lowerBound]
    #expect((before.ranges(of: "<details").count == before.ranges(of: "</details>").count) == (classes > 2))
    #expect(html.ranges(of: "Confusion matrix of the chosen arm").count == 1)
  }

  /// With two classes of equal size, the error is `1 - accuracy`, and kappa is `2 * accuracy - 1`.
  @Test(arguments: [true, nil]) func `ordered classes add two metrics in every scope`(areOrdered: Bool?) throws {
    let report = PatientStudy(
      .init(skills: [1.5], externalSkills: [[1]], foldCount: 5, slicesPerPatient: 2, areClassesOrdered: areOrdered)
    ).report()
    for scope: Metric.Scope in [[], .patients, .external, [.external, .patients]] {
      let arm = report.task.experiments[0].testSets[scope.contains(.external) ? 1 : 0].arms[0]
      let accuracy = try #require(arm.mean(of: Metric(.testAccuracy, scope: scope)))
      for (quantity, expected) in [
        (Metric.Quantity.quadraticKappa, 2 * accuracy - 1), (.meanAbsoluteError, 1 - accuracy),
      ] {
        let estimate = arm.estimate(of: Metric(quantity, scope: scope))
        #expect((estimate != nil) == (areOrdered == true))
        guard let estimate else { continue }
        let interval = try #require(estimate.interval)
        #expect(abs(estimate.value - expected) < 1e-9 && interval.lower < expected && expected < interval.upper)
      }
    }
    #expect(report.firstScreen.table.rows[0].contains("quadratic weighted kappa per patient") == (areOrdered == true))
    #expect(ResultsTable(report.analysis.records).header.contains { $0.contains("kappa") } == (areOrdered == true))
  }

  @Test func `most confident errors of all folds are listed in order`() throws {
    let study = PatientStudy(.init(skills: [1.5], foldCount: 3, trials: 3, patientCount: 150))
    let logOdds = try study.records.flatMap {
      try #require($0.result?.test).mostConfidentErrors.map { Double($0.logOdds) }
    }
    try #require(logOdds.count > 20)
    let html = try study.report().html()
    let expected = logOdds.sorted(by: >).prefix(20).map { NumberText.percent(1 / (1 + exp(-$0))) }
    #expect(try errorRows(in: html).map { $0[2] } == expected)
    #expect(!html.contains(/\d+-\d+\.png/))
    for row in try errorRows(in: html) {
      let result = try #require(study.records.first { $0.trial.id == row[3] }?.result?.test)
      let image = try #require(Int(row[4]))
      #expect(result.predictedClasses[image] != result.trueClasses[image])
    }
  }

  /// Returns the class, the predicted class, the probability and any key of each of the most confident errors.
  private func errorRows(in html: String) throws -> [[String]] {
    let table = try #require(html.components(separatedBy: "</b>The most confident errors").dropFirst().first)
    return table.components(separatedBy: "</table>")[0].components(separatedBy: "<tr").dropFirst(2).map { row in
      row.matches(of: />([^<]+)<\/t[hd]>/).map { String($0.1) }
    }
  }

  /// The first image has the larger margin over its label, but its prediction is close to a third class.
  @Test func `errors among three classes are ordered by the probability beside them`() throws {
    let format = ImageFormat(height: 4, width: 4, classes: ["a", "b", "c"], segments: [])
    let logits: [Float] = [-5, 1, 0.9, 0, 3, -5, 0, 2, 0, 0, 0, 2]
    var result = TestResult(trueClasses: [0, 0, 1, 2], predictedClasses: [1, 1, 1, 2])
    result.logits = ClassLogits(logits, classCount: 3)
    let audit = Audit(
      format: format, region: .masks, test: result.test(format: format),
      examples: try TrialExamples(encoded: Data("[]".utf8), name: "", format: format, imageCount: 4), inference: nil)
    let directory = FileManager.default.temporaryDirectory.appending(path: UUID().uuidString)
    defer { try? FileManager.default.removeItem(at: directory) }
    let page = try AuditReport(
      audit, model: "mine.onnx", testSet: "photos", command: "", notes: [], lacksPositiveClass: false
    ).write(
      to: directory)
    let html = try String(contentsOf: page, encoding: .utf8)
    #expect(try errorRows(in: html).map { $0[2] } == [0.9523, 0.5243].map(NumberText.percent))
  }

  @Test func `results without predictions have no confusion matrix`() throws {
    let text = try #require(ReportTests.Reader.read(SyntheticStudy(trials: [3]).report().html())).text
    #expect(!text.contains("Confusion matrix"))
  }
}
