import Conclusions
import Documents
import Foundation
import Report
import Studies
import TestKit
import Testing

/// Verdicts about the user's own images.
@Suite struct VerdictTests {
  @Test func `external test set decides, and harm is named`() throws {
    let shape = PatientStudy.Shape(skills: [1, 1, 1], externalSkills: [[1, 1, 0.4]], foldCount: 5)
    let report = PatientStudy(shape).report()
    #expect(report.task.testSet.metric == Metric(.auroc, scope: .external) && report.verdicts == [.equivalent, .worse])
    #expect(report.nextStep == .predict(arm: nil))
  }

  @Test func `many images decide a large difference with few models`() throws {
    let report = PatientStudy(.init(skills: [0.8, 2], foldCount: 5, patientCount: 640)).report()
    #expect(report.verdicts == [.better] && report.advisedArms == ["arm1"] && report.nextStep == .testExternally)
  }

  @Test func `slices of few patients decide nothing`() throws {
    let shape = PatientStudy.Shape(skills: [1.2, 1.7], trials: 20, patientCount: 30, slicesPerPatient: 20)
    let report = PatientStudy(shape).report()
    #expect(
      report.task.testSet.metric == Metric(.auroc, scope: .patients) && report.verdicts == [.undecided(.fewPatients)])
  }

  @Test func `models at chance are called so`() {
    let report = PatientStudy(.init(skills: [0, 0], seed: 3)).report()
    #expect(report.findingKinds[0] == .chance && report.nextStep == .checkImages)
  }

  @Test func `large external test set at chance calls for training images from its source`() {
    // With a weak model, the drop is too small to be the finding.
    let reports = (1...6).map {
      PatientStudy(.init(skills: [0.3], externalSkills: [[0]], patientCount: 1000, seed: $0)).report()
    }
    let atChance = reports.filter { $0.findingKinds[0] == .chance }
    #expect(
      !atChance.isEmpty && atChance.allSatisfy { $0.nextStep == .addCounterexamples }, "\(reports.map(\.summary))")
  }

  @Test func `external test set that shows nothing is no reason to repair a training that has worked`() {
    var design = NullDesign()
    design.patientCounts = Array(repeating: [100, 100], count: 3)
    design.externalCounts = [4, 4]
    design.signal = 1
    let reports = (0..<10).map { NullStudy(design, seed: $0).report }.filter { $0.findingKinds[0] == .chance }
    #expect(!reports.isEmpty && reports.allSatisfy { $0.nextStep == .testExternally })
  }

  @Test func `external images and patients are in the tables`() throws {
    let shape = PatientStudy.Shape(externalSkills: [[1, 1]], trials: 2, patientCount: 10, slicesPerPatient: 3)
    let directory = try PatientStudy(shape).write().directory
    defer { try? FileManager.default.removeItem(at: directory) }
    let results = try Table(directory, "results.csv")
    for column in ["external_auroc", "external_accuracy", "patient_accuracy", "external_patient_auroc"] {
      #expect(results.rows.allSatisfy { Double($0[column] ?? "") != nil }, "\(column)")
    }
    let images = try Table(directory, "images.csv").rows
    // Each of the two arms has two models, and their mean.
    #expect(images.count { $0["test_set"] == "hospital0" } == 6 * 30)
    #expect(images.allSatisfy { $0["file"]?.hasPrefix("\($0["patient"] ?? "")-") == true })
  }

  /// 1 to 8 arms, with and without folds, external test sets, masks, slices, skill and failed trials.
  private static func shape(_ number: Int) -> PatientStudy.Shape {
    var random = SyntheticStudy.Noise(state: UInt64(number) &* 0x9E37_79B9_7F4A_7C15)

    func choice<Value>(_ values: Value...) -> Value {
      values[Int(random.uniform() * Double(values.count))]
    }

    let armCount = 1 + number % 8
    let isAtChance = number % 7 == 3

    func skills() -> [Double] {
      (0..<armCount).map { _ in isAtChance ? 0 : choice(0.3, 1.5, 1.5, 1.7, 4) }
    }

    var shape = PatientStudy.Shape(skills: skills(), seed: UInt64(number))
    shape.externalSkills = (0..<choice(0, 0, 1, 2)).map { _ in skills() }
    shape.foldCount = choice(nil, 3, 5)
    shape.trials = choice(1, 3, 5, 7)
    shape.slicesPerPatient = choice(1, 1, 3)
    shape.patientCount = choice(40, 120) / (shape.slicesPerPatient > 1 ? 2 : 1)
    shape.hasMasks = choice(true, false)
    let failureRate = choice(0, 0, 0.15, 0.6)
    shape.failed = Set((0..<armCount * shape.trials).filter { _ in random.uniform() < failureRate })
    return shape
  }

  @Test(arguments: 0..<(isThorough ? 40 : 10)) func `verdicts and captions agree with the data`(number: Int) throws {
    let shape = Self.shape(number)
    let (report, directory) = try PatientStudy(shape).write()
    defer { try? FileManager.default.removeItem(at: directory) }
    try checkVerdict(report, shape, directory)
    try checkFigures(
      try String(contentsOf: directory.appending(path: "report.html"), encoding: .utf8), shape, directory)
    report.checkFirstScreen()
  }

  private func checkVerdict(_ report: StudyReport, _ shape: PatientStudy.Shape, _ directory: URL) throws {
    guard shape.failed.count < shape.skills.count * shape.trials else { return }
    let set = report.task.testSet
    let prefix = (shape.externalSkills.isEmpty ? "" : "external_") + (shape.slicesPerPatient > 1 ? "patient_" : "")
    #expect(set.metric.name == prefix + "auroc")
    let images = try Table(directory, "images.csv")
    for arm in set.arms {
      let value = arm.mean(of: set.metric) ?? -1
      #expect(abs(value - (images.value(ofArm: arm.name, on: set.name, shape) ?? -1)) < 1e-6, "\(arm.name)")
      if report.findingKinds[0] == .chance {
        #expect(value < 0.85, "\(report.finding)")
      }
    }
    let margin = Study(name: "", seed: 1, experiments: []).equivalenceMargin
    for difference in report.differences {
      let (lower, upper) = (difference.differenceLower ?? -1, difference.differenceUpper ?? 1)
      switch difference.verdict {
      case .better: #expect(lower > 0)
      case .worse: #expect(upper < 0)
      case .equivalent: #expect(lower > -margin && upper < margin)
      case .undecided: break
      }
    }
    for won in report.experiment.challenges where won.verdict == .better {
      let skills = [won.arm, won.reference].map { shape.skills[Int($0.name.dropFirst(3)) ?? 0] }
      #expect(skills[0] > skills[1], "\(report.finding)")
    }
  }

  private func checkFigures(_ page: String, _ shape: PatientStudy.Shape, _ directory: URL) throws {
    let results = try Table(directory, "results.csv").rows
    for part in page.components(separatedBy: "<figure id=\"").dropFirst() {
      let name = String(part.prefix { $0 != "\"" })
      let pieces = part.components(separatedBy: "</figcaption>")[0].components(separatedBy: "<figcaption>")
      let drawing = pieces[0]
      let caption = pieces[1].components(separatedBy: "<span class=\"download\"")[0]
      let data = try Table(directory, "figures/\(name).csv").rows
      #expect(caption.contains("confidence interval") == drawing.contains("class=\"interval"), "\(name): \(caption)")
      #expect(!caption.contains("Outline:") || drawing.contains("class=\"outline"), "\(name)")
      if name.hasSuffix("-distributions") {
        #expect(data.count == results.count { $0["included"] == "true" })
        #expect(data.allSatisfy { drawing.contains("<title>\($0["trial_id"] ?? ""): ") })
      }
      if name.hasSuffix("-maps") {
        let shown = Dictionary(grouping: data) { $0["arm"] }.values.map { rows in
          rows.map { "\(Table.fold(ofTrial: $0["trial_id"], shape)) \($0["image"] ?? "")" }
        }
        #expect(Set(shown).count == 1, "\(shown)")
      }
      if caption.contains("ROC curves") { checkAreas(data, results, shape) }
    }
  }

  /// The area under each curve is the arm's AUROC.
  private func checkAreas(_ points: [[String: String]], _ results: [[String: String]], _ shape: PatientStudy.Shape) {
    #expect(Set(points.map { $0["test_set"] }).count == 1 + shape.externalSkills.count)
    for (arm, curve) in Dictionary(grouping: points.filter { $0["test_set"] == "internal" }, by: { $0["arm"] }) {
      let rates = curve.compactMap { Double($0["true_positive_rate"] ?? "") }
      let column = shape.slicesPerPatient > 1 ? "patient_auroc" : "auroc"
      let models = results.filter { $0["arm"] == arm && $0["included"] == "true" }
      let auroc = Table.meanOverFolds(models.map { ($0["trial_id"], Double($0[column] ?? "") ?? 0) }, shape) ?? 0
      #expect(abs(rates.reduce(0, +) / Double(rates.count) - auroc) < 0.015, "\(arm ?? "")")
    }
  }
}

/// A CSV file of a report.
private struct Table {
  let rows: [[String: String]]

  init(_ directory: URL, _ name: String) throws {
    let table = try CSVTable(path: directory.appending(path: name).path)
    rows = table.rows.map { Dictionary(uniqueKeysWithValues: zip(table.columns, $0.cells)) }
  }

  static func fold(ofTrial id: String?, _ shape: PatientStudy.Shape) -> Int {
    (Int(id?.suffix(2) ?? "") ?? 0) % (shape.foldCount ?? 1)
  }

  private static func mean(_ values: [Double]) -> Double {
    values.reduce(0, +) / Double(values.count)
  }

  static func meanOverFolds(_ models: [(id: String?, value: Double)], _ shape: PatientStudy.Shape) -> Double? {
    let folds = Dictionary(grouping: models) { fold(ofTrial: $0.id, shape) }
    return folds.isEmpty ? nil : mean(folds.values.map { mean($0.map(\.value)) })
  }

  /// The deciding metric of an arm, computed from the rows of `images.csv`.
  func value(ofArm arm: String, on testSet: String?, _ shape: PatientStudy.Shape) -> Double? {
    let own = rows.filter {
      $0["trial_id"]?.hasPrefix("scans-\(arm)-") == true && $0["trial"] != ""
        && $0["test_set"] == testSet ?? "internal"
    }
    let models = Dictionary(grouping: own) { $0["trial_id"] }.map { id, rows -> (String?, Double) in
      let bySet = Dictionary(grouping: rows) { $0["test_set"] }.values.map { rows -> Double in
        let scores = ["benign", "malignant"].map { name in
          Dictionary(grouping: rows.filter { $0["class"] == name }) { $0["patient"] }.values.map { slices in
            // A patient has the mean log-odds of its slices.
            Self.mean(slices.compactMap { Double($0["probability_malignant"] ?? "") }.map { log($0 / (1 - $0)) })
          }
        }

        let orderedCount = scores[1].reduce(0) { count, positive in count + scores[0].count { $0 < positive } }
        return Double(orderedCount) / Double(scores[0].count * scores[1].count)
      }
      return (id, Self.mean(bySet))
    }
    return Self.meanOverFolds(models, shape)
  }
}
