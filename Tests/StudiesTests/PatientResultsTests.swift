import DatasetSources
import Datasets
import Documents
import Foundation
import Images
import Statistics
import Studies
import StudyTestKit
import Testing
import TrialResults
import TrialTestKit

/// The figures that are computed from the stored logits of a trial.
@Suite struct PatientResultsTests {
  /// Returns a trial of two classes, whose images and patients have the same logits.
  private func record(logOdds: [Float], trueClasses: [Int], threshold: Double = 0.5) -> TrialRecord {
    let logits: [Float] = logOdds.flatMap { [0, $0] }
    let operatingPoint = OperatingPoint(threshold: threshold)
    let decisions = Decision.all(logits: logits, classCount: 2, operatingPoint: operatingPoint)
    var record = RecordSamples.done(number: 2)
    record.trial.experiment.source = .custom(
      CustomDataset(
        settings: DatasetSettings(source: .files(.table("t.csv"))), seed: 1,
        format: ImageFormat(height: 32, width: 32, classes: ["NOR", "DCM"], segments: []),
        counts: record.trial.experiment.images, digest: ""))
    record.result?.test = TestResult(decisions, patients: decisions, trueClasses: trueClasses)
    return record
  }

  private func table(of record: TrialRecord, patients: [Int], columns: [ImageColumn] = []) -> OutcomeTable {
    var images = TestImages(
      files: patients.indices.map { "\($0).png" }, patients: patients, patientNames: patients.map { "p\($0)" })
    images.columns = columns
    return OutcomeTable([record], datasets: [DatasetRecord(experiment: "size", folds: [images])])
  }

  @Test func `each patient is decided by the threshold that the model has used for them`() throws {
    // All probabilities are 0.55, between the two thresholds.
    var record = record(logOdds: [0.2, 0.2, 0.2], trueClasses: [0, 1, 1], threshold: 0.6)
    record.result?.test?.patientDecisions = PatientDecisions(
      [0.6, 0.5, 0.5].map { Decision(logits: [0, 0.2], operatingPoint: OperatingPoint(threshold: $0)) })
    let outcomes = table(of: record, patients: [0, 1, 1])
    #expect(outcomes.tests(of: record, scope: .patients).first?.outcomes.predictedClasses == [0, 1])

    var csv = ""
    ImageTable([record], in: outcomes).forEachPart { csv += $0 }
    let images = try CSVTable(parsing: Data(csv.utf8), file: "images.csv")
    let column = try #require(images.columns.firstIndex(of: "patient_predicted"))
    #expect(images.rows.map { $0.cells[column] } == ["NOR", "DCM", "DCM"])
  }

  @Test func `perfect sensitivity at a site is as uncertain as its few positives make it`() throws {
    let classes = [1, 1, 1] + [Int](repeating: 0, count: 30)
    let patients = Array(classes.indices)
    let site = ImageColumn(name: "site", kind: .site, values: ["a", "b"], indices: classes.map { _ in 0 })
    let record = record(logOdds: classes.map { $0 == 1 ? 2 : -2 }, trueClasses: classes)
    let results = ValueResults.all(
      of: [record],
      by: ScreenedColumn(site, classes: classes, classCount: 2, patients: patients, isAssociated: false),
      in: table(of: record, patients: patients, columns: [site]), scope: [])
    let sensitivity = try #require(results.first?.estimate(of: .sensitivity)?.interval)
    let specificity = try #require(results.first?.estimate(of: .specificity)?.interval)
    // Wilson's intervals for 3 of 3 and for 30 of 30 begin at 0.439 and 0.886.
    #expect(sensitivity.lower < 0.439)
    #expect(abs(specificity.lower - 0.886) < 0.02)
  }
}
