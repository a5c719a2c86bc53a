import DatasetSources
import Datasets
import Evaluation
import Foundation
import Images
import Mitigations
import Report
import Search
import Statistics
import Studies
import StudyTestKit
import Testing
import TrialResults

/// A study on the user's own images, with generated predictions for each test image and without training.
struct PatientStudy {
  struct Shape {
    /// For each arm, by how many standard deviations the scores of the two classes differ.
    var skills = [1.5, 1.5]

    /// The same for each external test set.
    var externalSkills: [[Double]] = []

    var foldCount: Int?
    var trials = 5
    var patientCount = 300
    var slicesPerPatient = 1
    var hasMasks = true
    var areClassesOrdered: Bool?

    /// Whether the folds are sites instead of random parts.
    var foldsAreSites = false

    /// Whether the arms are linear probes without a heatmap loss.
    var isLinearProbe = false

    /// For each arm, by how much marks raise the score; empty if the images have no column `Marks`.
    var markEffects: [Double] = []

    /// Whether the last arm adjusts for the marks.
    var hasAdjustedArm = false

    /// For each arm, the accuracies in the control and in the swap; empty without a swap test.
    var swaps: [[Double]] = []

    /// The numbers of the trials that have failed.
    var failed: Set<Int> = []

    var seed: UInt64 = 1
  }

  var study: Study
  var records: [TrialRecord] = []
  var datasets: [DatasetRecord]
  var external: [ExternalTest] = []
  private let shape: Shape
  private var random: SyntheticStudy.Noise

  private static let classes = ["benign", "malignant"]
  private static let side = 32

  init(_ shape: Shape) {
    self.shape = shape
    random = SyntheticStudy.Noise(state: shape.seed)
    let foldCount = shape.foldCount ?? 1
    // Pairs of patients, one of each class, go to the folds in turn.
    let folds = (0..<foldCount).map { fold in
      Self.images(of: (0..<shape.patientCount).filter { $0 / 2 % foldCount == fold }, shape)
    }
    let counts = folds.map { ImageCounts(training: 100, validation: 20, test: $0.files.count) }
    var format = ImageFormat(
      height: Self.side, width: Self.side, classes: Self.classes,
      segments: shape.hasMasks ? [Segment(value: 1, name: "lesion", region: .inside)] : [])
    format.areClassesOrdered = shape.areClassesOrdered
    var dataset = CustomDataset(
      settings: DatasetSettings(source: .files(.folder("scans"))), seed: 1, format: format, counts: counts[0],
      digest: "")
    dataset.settings.areClassesOrdered = shape.areClassesOrdered
    dataset.foldCounts = shape.foldCount == nil ? nil : counts
    dataset.settings.folds = shape.foldCount.map { shape.foldsAreSites ? .sites : .random($0) }
    let arms = shape.skills.indices.map { number in
      var arm = SyntheticStudy.arm("arm\(number)", guided: number > 0 && !shape.isLinearProbe)
      // A single arm with random rates would be a search, whose columns are those of its best model.
      if !shape.markEffects.isEmpty { arm.search.space = SearchSpace() }
      if shape.hasAdjustedArm, number == shape.skills.count - 1 {
        arm.settings.mitigations = [MitigationSettings(.groupAdjustment)]
      }
      return arm
    }
    let experiment = Experiment(
      name: "scans", source: .custom(dataset), images: counts[0], trialsPerArm: shape.trials,
      minValidationAccuracy: 0, arms: arms)
    study = Study(name: "scans", seed: 1, experiments: [experiment])
    datasets = [DatasetRecord(experiment: "scans", folds: folds)]
    if !shape.markEffects.isEmpty { addColumn("Marks", isGroup: shape.hasAdjustedArm, value: Self.mark) }
    addRecords(folds)
    // As in a stored study, equal probes have all of their trials.
    for index in records.indices where shape.isLinearProbe {
      records[index].trial.settings.optimizer = .lbfgs
      study.experiments[0].arms[index / shape.trials].settings.optimizer = .lbfgs
    }
    for (index, skills) in shape.externalSkills.enumerated() {
      addExternalTest("hospital\(index)", skills)
    }
  }

  /// Three of four malignant patients have marks, and one of four benign ones.
  static func mark(ofPatient patient: Int) -> Int {
    (patient / 2).isMultiple(of: 4) ? 1 - patient % 2 : patient % 2
  }

  /// Adds a column with two values that the screening has named.
  /// - Parameter value: returns the index of a patient's value.
  mutating func addColumn(
    _ name: String, kind: ImageColumn.Kind = .category, values: [String] = ["No", "Yes"], isGroup: Bool = false,
    value: (Int) -> Int
  ) {
    func column(of patients: [Int]) -> ImageColumn {
      ImageColumn(name: name, kind: kind, values: values, indices: patients.map(value))
    }

    let byFold = datasets[0].folds.map { $0.patientNames.map { Int($0) ?? 0 } }
    for (fold, patients) in byFold.enumerated() {
      datasets[0].folds[fold].columns.append(column(of: patients))
      if isGroup { datasets[0].folds[fold].groups = column(of: patients).texts }
    }
    let all = Array(byFold.joined())
    datasets[0].screening.columns.append(
      ScreenedColumn(column(of: all), classes: all.map { $0 % 2 }, classCount: 2, patients: all, isAssociated: true))
    if isGroup { datasets[0].screening.group = name }
  }

  /// Gives the results to as many other arms.
  /// - Parameter fields: those of a study file that define the arms.
  mutating func replaceArms(by fields: String) throws {
    let experiment = "{name: e, scenario: size, images: {training: 8, validation: 4, test: 4}}"
    let file = try StudyFile(text: "{name: s, \(fields), experiments: [\(experiment)]}", name: "s.yaml")
    let arms = try file.resolved(with: DatasetStore()).experiments[0].arms
    study.experiments[0].arms = arms
    for index in records.indices {
      records[index].trial.arm = arms[index / shape.trials]
    }
  }

  /// A patient's class is the last bit of the number in the name.
  private static func images(of patients: [Int], _ shape: Shape) -> TestImages {
    let numbers = patients.flatMap { Array(repeating: $0, count: shape.slicesPerPatient) }
    return TestImages(
      files: numbers.indices.map { "\(numbers[$0])-\($0).png" }, patients: shape.slicesPerPatient > 1 ? numbers : [],
      patientNames: numbers.map { "\($0)" })
  }

  private static func trueClasses(_ images: TestImages) -> [Int] {
    images.patientNames.map { (Int($0) ?? 0) % 2 }
  }

  /// Images x classes. All models find the same patients difficult.
  private mutating func logits(for images: TestImages, skill: Double, difficulties: [Double]) -> [Float] {
    images.patientNames.flatMap { name -> [Float] in
      let patient = Int(name) ?? 0
      let score = skill * (Double(patient % 2) - 0.5) + difficulties[patient] + 0.3 * (random.uniform() - 0.5)
      return [0, Float(score)]
    }
  }

  /// Decides on each patient by the mean logits of their images; `nil` unless patients have several.
  private static func patientDecisions(_ logits: [Float], of images: TestImages) -> PatientDecisions? {
    let decisions = Decision.all(logits: logits, classCount: 2, operatingPoint: OperatingPoint(classCount: 2))
    let byPatient = Dictionary(zip(images.patients, decisions.map { [$0] }), uniquingKeysWith: +)
      .mapValues(Decision.init(meanOf:))
    return PatientDecisions(images.patients.compactMap { byPatient[$0] })
  }

  private mutating func addRecords(_ folds: [TestImages]) {
    let difficulties = (0..<shape.patientCount).map { _ in random.normal() }
    for trial in study.trials() {
      guard !shape.failed.contains(trial.number) else {
        records.append(
          TrialRecord(trial: trial, state: .failed, result: nil, failure: "killed", worker: nil, attempts: 3))
        continue
      }
      let images = folds[trial.fold ?? 0]
      let classes = Self.trueClasses(images)
      let arm = trial.number / shape.trials
      let effect = shape.markEffects.isEmpty ? 0 : shape.markEffects[arm]
      let shifted = difficulties.enumerated().map { $1 + effect * (Double(Self.mark(ofPatient: $0)) - 0.5) }
      let values = logits(for: images, skill: shape.skills[arm], difficulties: shifted)
      let predictions = classes.indices.map { values[2 * $0 + 1] > values[2 * $0] ? 1 : 0 }
      var result = SyntheticStudy.result(inside: 0.3 + 0.1 * random.uniform())
      result.epochs[0].setValidationAccuracy(NormalDistribution.upperTail(-shape.skills[arm] / 2))
      var test = TestResult(trueClasses: classes, predictedClasses: predictions)
      if shape.hasMasks { test.totals = result.test?.totals ?? [:] }
      test[total: .testAccuracy] = nil
      test.logits = ClassLogits(values, classCount: 2)
      test.patientDecisions = Self.patientDecisions(values, of: images)
      for (quantity, accuracy) in zip(
        [Metric.Quantity.swapControlAccuracy, .swapAccuracy], shape.swaps.isEmpty ? [] : shape.swaps[arm])
      {
        let count = 80 / (shape.foldCount ?? 1)
        let areCorrect = (0..<count).map { Double($0) < (accuracy * Double(count)).rounded() }
        test.set(quantity, areCorrect: areCorrect, of: Array(0..<count))
      }
      result.test = test
      records.append(
        TrialRecord(trial: trial, state: .done, result: result, failure: nil, worker: "local", attempts: 1))
    }
  }

  /// - Parameter patients: `nil` for as many as the study has.
  mutating func addExternalTest(_ name: String, _ skills: [Double], of patients: [Int]? = nil) {
    let images = Self.images(of: patients ?? Array(0..<shape.patientCount), shape)
    let difficulties = (0..<shape.patientCount).map { _ in random.normal() }
    var byTrial: [String: [Float]] = [:]
    for trial in records.filter(\.isIncluded).map(\.trial) {
      byTrial[trial.id] = logits(
        for: images, skill: skills[trial.number / shape.trials], difficulties: difficulties)
    }
    guard !byTrial.isEmpty else { return }
    var test = ExternalTest(name: name, dataset: ExternalDataset(path: name))
    var stored = ExternalTest.Predictions(images: images, trueClasses: Self.trueClasses(images))
    stored.logits = byTrial.mapValues { ClassLogits($0, classCount: 2) }
    stored.patientDecisions = byTrial.compactMapValues { Self.patientDecisions($0, of: images) }
    test.add(stored, of: study.experiments[0], records: records)
    external.append(test)
  }

  /// Saves examples as workers do, and writes the report.
  /// - Returns: the report and its directory, which the caller removes.
  func write() throws -> (report: StudyReport, directory: URL) {
    let directory = FileManager.default.temporaryDirectory.appending(path: "patients-\(UUID().uuidString)")
    let format = study.experiments[0].source.format
    try FileManager.default.createDirectory(at: directory, withIntermediateDirectories: true)
    for record in records {
      guard var result = record.result?.test else { continue }
      // Only the first images are drawn. Their brightness is their fold.
      let count = min(result.trueClasses.count, 4 * shape.slicesPerPatient)
      result.logits = nil
      let pixels = [UInt8](repeating: UInt8(40 * (record.trial.fold ?? 0)), count: count * format.pixelsPerImage)
      let images = ImageDataset(
        format: format, intensities: .uint8(pixels), masks: pixels.indices.map { $0 % Self.side < 9 ? 1 : 0 },
        classIndices: Array(result.trueClasses.prefix(count)))
      let heatmap = [Float](repeating: 1, count: format.pixelsPerImage)
      let folder = directory.appending(path: record.trial.id)
      try FileManager.default.createDirectory(at: folder, withIntermediateDirectories: true)
      try TrialExamples(of: result, on: images) { $0.map { _ in heatmap } }
        .write(to: folder.appending(path: TrialExamples.fileName), format: format)
    }
    let report = report(ModelExamples(records: records, study: study, models: directory).maps)
    try report.write(to: directory)
    return (report, directory)
  }

  func report(_ examples: [ExampleMap] = []) -> StudyReport {
    StudyReport(
      study: study, studyText: "", records: records, examples: ModelExamples(maps: examples), datasets: datasets,
      externalTests: external, versions: SyntheticStudy.versions)
  }
}

extension StudyReport {
  /// Creates the report of a study whose labels “A”, “B” and so on have the results of some studies of the same shape.
  init(labels: [PatientStudy]) throws {
    let names = "ABCDEFG".prefix(labels.count).map(String.init)
    var study = Study(name: "scans", seed: 1, experiments: [])
    var datasets: [DatasetRecord] = []
    for (name, label) in zip(names, labels) {
      var experiment = label.study.experiments[0]
      var dataset = try #require(experiment.source.customDataset)
      dataset.settings.label = name
      dataset.labelSet = LabelSet(name: "scans", labels: names, omitted: [])
      dataset.format.classes = ["no \(name)", name]
      experiment.name = "scans-\(name)"
      experiment.source = .custom(dataset)
      study.experiments.append(experiment)
      var record = DatasetRecord(experiment: experiment.name, folds: label.datasets[0].folds)
      record.screening = label.datasets[0].screening
      datasets.append(record)
    }
    var records = labels.flatMap(\.records)
    for (index, trial) in zip(records.indices, study.trials()) {
      records[index].trial = trial
    }
    self.init(of: study, records: records, datasets: datasets)
  }
}
