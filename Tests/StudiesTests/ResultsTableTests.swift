import Attribution
import DatasetSources
import Documents
import Foundation
import Images
import Statistics
import Studies
import StudyTestKit
import Testing
import TrialResults
import TrialTestKit

@Suite struct ResultsTableTests {
  /// The fields of one record by column name.
  func row(_ record: TrialRecord) -> [String: String] {
    let table = ResultsTable([record])
    return Dictionary(uniqueKeysWithValues: zip(table.header, table.rows[0]))
  }

  private static let changing = [
    "worker", "attempts", "training_seconds", "evaluation_seconds", "slow_method_seconds", "feature_seconds",
    "loading_seconds", "worker_device", "worker_cpu", "worker_instruction_set", "worker_build", "worker_threads",
  ]

  @Test func `column names are unique and show which columns depend on the run`() {
    let header = ResultsTable([Self.recordOfAnotherRun]).header
    #expect(Set(header).count == header.count)
    #expect(header.prefix(3) == ["trial", "trial_id", "experiment"])
    let changing = header.filter { $0.hasPrefix("worker") || $0 == "attempts" || $0.hasSuffix("_seconds") }
    #expect(changing == Self.changing)
  }

  private static var recordOfAnotherRun: TrialRecord {
    var slower = RecordSamples.done(number: 1)
    slower.worker = "elsewhere"
    slower.attempts = 4
    slower.result?.trainingSeconds = 99
    slower.result?.evaluationSeconds = 98
    slower.result?.slowMethodSeconds = 95
    slower.result?.featureSeconds = 97
    slower.result?.loadingSeconds = 96
    slower.result?.machine = MachineInfo(cpu: "a CPU, slow", instructionSet: "avx2", threads: 3)
    slower.result?.machine?.gpu = "a GPU"
    slower.result?.machine?.build = "0123456789ab"
    return slower
  }

  @Test func `only timing and worker columns depend on the run`() {
    let one = row(RecordSamples.done(number: 1))
    let other = row(Self.recordOfAnotherRun)
    let different = Set(other.keys.filter { one[$0] != other[$0] })
    #expect(different == Set(Self.changing))
    #expect(other["worker_cpu"] == "a CPU, slow" && other["worker_instruction_set"] == "avx2")
    #expect(other["worker_threads"] == "3")
  }

  @Test func `row of a finished trial has its results`() {
    let fields = row(RecordSamples.done(number: 3))
    #expect(fields["trial"] == "3")
    #expect(fields["trial_id"] == "size-heatmap-03")
    #expect(fields["learning_rate"] == "1e-05")
    #expect(fields["seed"] == "18446744073709551615")
    #expect(fields["state"] == "done")
    #expect(fields["included"] == "true")
    #expect(fields["exclusion_reason"] == "")
    #expect(fields["test_loss"] == "0.30000000000000004")
    #expect(fields["hirescam_inside"] == "0.75")
    #expect(fields["hirescam_on_fat"] == "0.125")
    #expect(fields["gradcam_empty_count"] == "2")
    #expect(fields["image_digest"] == "abc")
  }

  @Test func `columns without any value are absent`() {
    let table = ResultsTable([RecordSamples.done(number: 0), RecordSamples.pending(number: 1)])
    let empty = table.header.indices.filter { column in table.rows.allSatisfy { $0[column].isEmpty } }
    #expect(empty.map { table.header[$0] } == ["exclusion_reason"])
    #expect(table.header.contains("gradcam_inside") && !table.header.contains { $0.hasPrefix("nor_") })
  }

  @Test func `numbers are written without loss of precision`() throws {
    for number in [0.1, 1.0 / 3, Double.leastNonzeroMagnitude, 1.7976931348623157e308, 123456789.123] {
      var record = RecordSamples.done(number: 0)
      record.result?.test?[total: Metric(.testLoss)] = number
      let field = try #require(row(record)["test_loss"])
      #expect(Double(field) == number)
    }
  }

  @Test func `matched trials have the same match ID`() {
    // Replicate 1 of two arms with equal learning rates, of one with others, and of one with an adaptive search.
    let rates: [(range: ClosedRange<Double>, sampler: SamplerKind)] = [
      (1e-4...1e-3, .random), (1e-4...1e-3, .random), (1e-5...1e-3, .random), (1e-4...1e-3, .bayesian),
    ]
    let records = rates.enumerated().map { number, rates in
      var record = RecordSamples.pending(number: number)
      record.trial.id = "trial-\(number)"
      record.trial.replicate = 1
      record.trial.arm = record.trial.arm.sampling(learningRates: rates.range, by: rates.sampler)
      return record
    }
    let table = ResultsTable(records)
    #expect(table.header.last == "match_id")
    #expect(table.rows.map(\.last) == ["trial-0", "trial-0", "trial-2", ""])
  }

  @Test func `rows are ordered by trial number`() {
    let table = ResultsTable([2, 0, 1].map(RecordSamples.pending(number:)))
    #expect(table.rows.map { $0[0] } == ["0", "1", "2"])
  }

  @Test func `row of an excluded trial has the reason`() {
    #expect(row(RecordSamples.diverged(number: 0))["exclusion_reason"] == "the loss became NaN in epoch 2")
    #expect(row(RecordSamples.diverged(number: 0))["included"] == "false")
    #expect(row(RecordSamples.diverged(number: 0))["test_accuracy"] == "")
    #expect(
      row(RecordSamples.failed(number: 0, failure: "disk full"))["exclusion_reason"] == "failed repeatedly")
    #expect(row(RecordSamples.pending(number: 0))["exclusion_reason"] == "")
    let inaccurate = row(RecordSamples.done(number: 0, validationAccuracy: 0.9))
    #expect(inaccurate["exclusion_reason"] == "validation accuracy 0.9 is below 0.95")
    #expect(inaccurate["included"] == "false")
  }

  @Test(arguments: [
    ("plain", "plain"),
    ("a,b", "\"a,b\""),
    ("say \"no\"", "\"say \"\"no\"\"\""),
    ("a\nb", "\"a\nb\""),
    ("a\r\nb", "\"a\r\nb\""),
    ("\"\u{301}", "\"\"\"\u{301}\""),
  ])
  func `special characters are quoted as in RFC 4180`(reason: String, field: String) {
    let csv = ResultsTable([RecordSamples.diverged(number: 0, where: reason)]).csv
    // Compares bytes, since a quotation mark with a combining mark is a single Character.
    #expect(csv.utf8.firstRange(of: ",diverged,false,\(field),".utf8) != nil)
  }

  @Test func `file has a header and one line per trial`() {
    let lines = ResultsTable([RecordSamples.done(number: 0)]).csv.split(
      separator: "\n", omittingEmptySubsequences: false)
    #expect(lines.count == 3)
    #expect(
      lines[0].hasPrefix(
        """
        trial,trial_id,experiment,arm,replicate,learning_rate,mitigation_weight,epochs,seed,state,included,\
        exclusion_reason,finished_epochs,
        """
      ))
    #expect(lines[1].hasPrefix("0,size-heatmap-00,size,heatmap,0,1e-05,1.0,"))
    #expect(lines[2] == "")
  }

  @Test(arguments: [["Benign", "benign"], ["test", "worker, bee"]])
  func `table of classes has a row per tested model and class`(classes: [String]) throws {
    var record = RecordSamples.done(number: 0)
    let format = ImageFormat(height: 32, width: 32, classes: classes, segments: [])
    record.trial.experiment.source = .custom(
      CustomDataset(
        settings: DatasetSettings(source: .files(.table("t.csv"))), seed: 1, format: format,
        counts: record.trial.experiment.images, digest: ""))
    var test = TestResult(trueClasses: [0, 0, 0, 0, 1, 1, 1, 1], predictedClasses: [0, 1, 1, 1, 1, 1, 0, 0])
    test.measurements = ["test_loss", "hirescam_inside", "hirescam_on_fat"].reduce(into: [:]) {
      $0[$1] = Measurements(Array(repeating: 0.5, count: 8))
    }
    record.result?.test = test
    var untested = RecordSamples.pending(number: 1)
    untested.trial.experiment = record.trial.experiment
    let csv = ResultsTable.byClass([untested, record], in: OutcomeTable([record])).csv
    let table = try CSVTable(parsing: Data(csv.utf8), file: "classes.csv")
    #expect(
      table.columns.prefix(9) == [
        "trial", "trial_id", "experiment", "arm", "replicate", "class", "images", "accuracy", "loss",
      ])
    #expect(table.rows.map { [$0.cells[5], $0.cells[7]] } == [[classes[0], "0.25"], [classes[1], "0.5"]])
    #expect(table.columns.contains("hirescam_inside") && !table.columns.contains("hirescam_on_fat"))
    #expect(row(record)["test_accuracy"] == "0.375" && row(record)["hirescam_on_fat"] == nil)
  }
}

@Suite struct ImageTableTests {
  private func csv(_ table: ImageTable) -> String {
    var csv = ""
    table.forEachPart { csv += $0 }
    return csv
  }

  @Test func `table has one row per image`() throws {
    var record = RecordSamples.done(number: 2)
    record.result?.test = TestResult(trueClasses: [0, 1], predictedClasses: [0, 2])
    let values: [Metric.Quantity: Float] = [
      .inside: 0.5, .onRegion("fat"): 0.125, .elsewhere: 0.375, .lift: 2, .iou: 0.25, .pointing: 1, .deletion: 0.75,
      .insertion: 1,
    ]
    for (quantity, value) in values {
      record.result?.test?.measurements[Metric(.gradcam, quantity).key] = Measurements([value, .nan])
    }
    record.result?.test?.logits = ClassLogits([3, 3, -200, -200, 0, 0, 200, 0], classCount: 4)
    let description = DatasetRecord(experiment: "size", folds: [TestImages(files: ["a,b.png", "c.png"])])
    let table = ImageTable(
      [RecordSamples.pending(number: 0), record], in: OutcomeTable([record], datasets: [description]))
    #expect(
      csv(table) == """
        trial,trial_id,test_set,image,file,patient,group,class,predicted,\
        probability_NOR,probability_DCM,probability_HCM,probability_ARV,\
        gradcam_inside,gradcam_on_fat,gradcam_elsewhere,gradcam_lift,gradcam_iou,gradcam_pointing,\
        gradcam_deletion,gradcam_insertion
        2,size-heatmap-02,internal,0,"a,b.png",,,NOR,NOR,0.5,0.5,0.0,0.0,0.5,0.125,0.375,2.0,0.25,true,0.75,1.0
        2,size-heatmap-02,internal,1,c.png,,,DCM,HCM,0.0,0.0,1.0,0.0,,,,,,,,

        """)
  }

  @Test func `table without results has only a header`() {
    #expect(
      csv(ImageTable([RecordSamples.pending(number: 0)], in: OutcomeTable([])))
        == "trial,trial_id,test_set,image,file,patient,group,class,predicted\n")
  }
}
