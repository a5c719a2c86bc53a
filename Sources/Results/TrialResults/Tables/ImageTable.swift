import Attribution
import Documents
import Images
import Models
import Statistics
import Studies

/// The contents of `images.csv`: one row per trial and test image, including the images of external test sets. External
/// images also have a row for the ensemble of each arm's models, with a `trial_id` such as `lesions-baseline-mean`.
package struct ImageTable: Sendable {
  package let header: [String]
  private let records: [TrialRecord]
  private let means: [[TrialRecord]]
  private let testSets: TestSets
  private let classes: [String]

  /// The heatmap metrics for which at least one image has a value.
  private let mapMetrics: [(method: AttributionMethodKind, quantity: Metric.Quantity)]

  private let hasPatients: Bool
  private let hasSites: Bool
  private let hasOODLevels: Bool

  /// - Parameter means: for each arm, the models that are averaged into the arm's ensemble.
  package init(_ records: some Sequence<TrialRecord>, testSets: TestSets = TestSets(), means: [[TrialRecord]] = []) {
    self.means = means.filter { $0.count > 1 }
    let sorted = records.sortedByNumber()
    self.records = sorted.filter { $0.result?.trueClasses.isEmpty == false }
    self.testSets = testSets
    classes = ResultsTable.classes(self.records)
    let quantities = ResultsColumn.mapMetrics(of: sorted).quantities
    mapMetrics = AttributionMethodKind.allCases.flatMap { method in
      let ofTrials = sorted.compactMap { $0.result?.imageMetrics[method] }
      return quantities.filter { quantity in ofTrials.contains { $0[quantity].contains { $0 != nil } } }
        .map { (method, $0) }
    }
    // Class names keep their case, as in the column `class`. They are numbered if two of them differ only in case.
    let areDistinct = Set(classes.map { $0.uppercased() }).count == classes.count
    let probabilities = classes.enumerated().map { index, name in
      areDistinct ? "probability_\(name)" : "probability_\(index + 1)_\(name)"
    }
    let mapColumns = mapMetrics.map { Metric($0.method, $0.quantity).name }
    hasSites = testSets.datasets.contains { $0.folds.first?.siteColumn != nil }
    let imageColumns =
      ["trial", "trial_id", "test_set", "image", "file", "patient", "group"] + (hasSites ? ["site"] : [])
      + ["class", "predicted"]
    hasPatients =
      sorted.contains { $0.result?.patientDecisions != nil }
      || testSets.external.contains {
        $0.predictions.values.contains { !$0.patientDecisions.isEmpty }
      }
    hasOODLevels = testSets.external.contains { $0.predictions.values.contains { !$0.oodLevels.isEmpty } }
    let patientColumns = hasPatients ? ["patient_predicted", "patient_probability"] : []
    header = imageColumns + probabilities + patientColumns + (hasOODLevels ? ["out_of_distribution"] : []) + mapColumns
  }

  package var isEmpty: Bool { records.isEmpty }

  /// Calls `body` with the CSV text of the header, and then once per trial with the text of that trial's rows. The
  /// table is produced in chunks because it can take gigabytes.
  package func forEachPart(_ body: (String) throws -> Void) rethrows {
    try body(CSVWriter.line(header))
    for record in records {
      try body(rows(record))
    }
    guard !testSets.external.isEmpty else { return }
    for members in means {
      let id = "\(members[0].trial.experiment.name)-\(members[0].trial.arm.name)-mean"
      try body(externalRows(meanOf: members, as: ["", id]).map(CSVWriter.line).joined())
    }
  }

  private func rows(_ record: TrialRecord) -> String {
    guard let result = record.result else { return "" }
    let trial = record.trial
    let names = ["\(trial.number)", trial.id]
    let ownImages = testSets.datasets.testImages(of: trial)
    let ownColumns = columns(of: ownImages)
    let patients = result.patientPredictions
    let own = zip(result.trueClasses, result.predictions).enumerated().map { index, classPair -> [String] in
      let prediction = predictionFields(
        of: trial, trueClass: classPair.0, predicted: classPair.1, result.logits?[index] ?? [])
      let mapFields = mapMetrics.map { result.imageMetrics[$0.method]?.text($0.quantity, image: index) ?? "" }
      let image = names + imageFields(testSet: "internal", ownColumns, index)
      return image + prediction + patientFields(of: trial, patients, index) + oodFields([], index) + mapFields
    }
    return (own + externalRows(meanOf: [record], as: names)).map(CSVWriter.line).joined()
  }

  /// Returns one row per external test image that counts, with the predictions of the ensemble of `records`.
  /// - Parameter names: the values of the columns `trial` and `trial_id`.
  private func externalRows(meanOf records: [TrialRecord], as names: [String]) -> [[String]] {
    let trial = records[0].trial
    let noMapMetrics = [String](repeating: "", count: mapMetrics.count)
    return testSets.external.flatMap { test -> [[String]] in
      guard let set = testSets.allImages(of: test, meanOf: records) else { return [] }
      // As in a `Pipeline`, the ensemble's first model decides which images are out-of-distribution.
      let oodLevels = test.predictions[trial.experiment.name]?.oodLevels[trial.id] ?? []
      let predictions = set.predictions
      let columns = columns(of: set.images)
      // The metrics leave out some images, such as those with an uncertain label, whose class is only a placeholder.
      return (test.predictions[trial.experiment.name]?.includedImages ?? []).map { index -> [String] in
        let prediction = predictionFields(
          of: trial, trueClass: predictions.trueClasses[index], predicted: predictions.predictedClasses[index],
          predictions.logits(of: index))
        let image = names + imageFields(testSet: set.name ?? "", columns, index)
        let patient = patientFields(of: trial, set.patientPredictions, index)
        return image + prediction + patient + oodFields(oodLevels, index) + noMapMetrics
      }
    }
  }

  /// Returns the files, patients, groups and sites of some images.
  private func columns(of images: TestImages?) -> [[String]?] {
    [images?.files, images?.patientNames, images?.groups] + (hasSites ? [images?.siteColumn?.texts] : [])
  }

  private func imageFields(testSet: String, _ columns: [[String]?], _ index: Int) -> [String] {
    let texts = columns.map { texts -> String in
      guard let texts, texts.indices.contains(index) else { return "" }
      return texts[index]
    }
    return [testSet, "\(index)"] + texts
  }

  /// Returns the fields `patient_predicted` and `patient_probability` for the image at `index`: the class that is
  /// predicted for the image's patient, and the probability of that class.
  private func patientFields(of trial: Trial, _ predictions: ClassifierPredictions?, _ index: Int) -> [String] {
    guard let predictions else { return hasPatients ? ["", ""] : [] }
    let predicted = predictions.predictedClasses[index]
    let probability = predictions.probabilities[index * predictions.classCount + predicted]
    return [trial.experiment.source.format.classes[predicted], "\(probability)"]
  }

  private func oodFields(_ oodLevels: [OODLevel], _ index: Int) -> [String] {
    guard oodLevels.indices.contains(index) else { return hasOODLevels ? [""] : [] }
    return ["\(oodLevels[index] == .outOfDistribution)"]
  }

  private func predictionFields(
    of trial: Trial, trueClass: Int, predicted: Int, _ logits: ArraySlice<Float>
  ) -> [String] {
    let ownClasses = trial.experiment.source.format.classes
    let names = [trueClass, predicted].map { ownClasses.indices.contains($0) ? ownClasses[$0] : "\($0)" }
    let byClass = Dictionary(zip(ownClasses, probabilities(logits: logits))) { first, _ in first }
    // The table has probability columns for the classes of all experiments. Classes of other experiments get empty
    // fields.
    return names + classes.map { name in byClass[name].map { "\($0)" } ?? "" }
  }
}

extension TestImages {
  fileprivate var siteColumn: ImageColumn? { columns.first { $0.kind == .site && $0.isValid(imageCount: files.count) } }
}
