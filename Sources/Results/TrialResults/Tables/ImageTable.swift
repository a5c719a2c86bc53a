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
  private let hasRobustOutcomes: Bool

  /// The names of the screened columns that are associated with the class, and that findings can therefore be about.
  private let screenedNames: [String]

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
    hasSites = testSets.datasets.contains { $0.folds.first?.columns.contains { $0.kind == .site } == true }
    screenedNames = testSets.datasets.flatMap(\.screening.columns).filter(\.isNamed).map(\.name).uniqued()
    hasRobustOutcomes = sorted.contains { $0.result?.robustness?.outcomes?[.robustAccuracy] != nil }
    var imageColumns = ["trial", "trial_id", "test_set", "image", "file", "patient", "group"]
    imageColumns += (hasSites ? ["site"] : []) + screenedNames.map { "column_\($0)" } + ["class", "predicted"]
    hasPatients =
      sorted.contains { $0.result?.patientDecisions != nil }
      || testSets.external.contains {
        $0.predictions.values.contains { !$0.patientDecisions.isEmpty }
      }
    hasOODLevels = testSets.external.contains { $0.predictions.values.contains { !$0.oodLevels.isEmpty } }
    let patientColumns = hasPatients ? (["predicted", "probability"] + probabilities).map { "patient_\($0)" } : []
    let flags = (hasOODLevels ? ["out_of_distribution"] : []) + (hasRobustOutcomes ? ["robust_accuracy"] : [])
    header = imageColumns + probabilities + patientColumns + flags + mapColumns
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
    let robustOutcomes = result.robustness?.outcomes?[.robustAccuracy]?.values ?? []
    let own = zip(result.trueClasses, result.predictions).enumerated().map { index, classPair -> [String] in
      let prediction = predictionFields(
        of: trial, trueClass: classPair.0, predicted: classPair.1, result.logits?[index] ?? [])
      let mapFields = mapMetrics.map { result.imageMetrics[$0.method]?.text($0.quantity, image: index) ?? "" }
      let image = names + imageFields(testSet: "internal", ownColumns, index)
      let outcome = robustOutcomes.indices.contains(index) ? robustOutcomes[index] : nil
      let flags = oodFields([], index) + (hasRobustOutcomes ? [outcome?.description ?? ""] : [])
      return image + prediction + patientFields(of: trial, patients, index) + flags + mapFields
    }
    return (own + externalRows(meanOf: [record], as: names)).map(CSVWriter.line).joined()
  }

  /// Returns one row per external test image that counts, with the predictions of the ensemble of `records`.
  /// - Parameter names: the values of the columns `trial` and `trial_id`.
  private func externalRows(meanOf records: [TrialRecord], as names: [String]) -> [[String]] {
    let trial = records[0].trial
    let internalMetrics = [String](repeating: "", count: mapMetrics.count + (hasRobustOutcomes ? 1 : 0))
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
        return image + prediction + patient + oodFields(oodLevels, index) + internalMetrics
      }
    }
  }

  /// Returns the files, patients, groups, sites and screened columns of some images.
  private func columns(of images: TestImages?) -> [[String]?] {
    let valid = images.map { images in images.columns.filter { $0.isValid(imageCount: images.files.count) } } ?? []
    let sites = hasSites ? [valid.first { $0.kind == .site }?.texts] : []
    let screened = screenedNames.map { name in valid.first { $0.name == name }?.texts }
    return [images?.files, images?.patientNames, images?.groups] + sites + screened
  }

  private func imageFields(testSet: String, _ columns: [[String]?], _ index: Int) -> [String] {
    let texts = columns.map { texts -> String in
      guard let texts, texts.indices.contains(index) else { return "" }
      return texts[index]
    }
    return [testSet, "\(index)"] + texts
  }

  /// Returns the class that is predicted for the patient of the image at `index`, the probability of that class, and
  /// the probability of each class.
  private func patientFields(of trial: Trial, _ predictions: ClassifierPredictions?, _ index: Int) -> [String] {
    guard let predictions else { return hasPatients ? [String](repeating: "", count: 2 + classes.count) : [] }
    let predicted = predictions.predictedClasses[index]
    let probability = predictions.probabilities[index * predictions.classCount + predicted]
    return [trial.experiment.source.format.classes[predicted], "\(probability)"]
      + probabilityFields(of: trial, predictions.logits(of: index))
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
    return names + probabilityFields(of: trial, logits)
  }

  private func probabilityFields(of trial: Trial, _ logits: ArraySlice<Float>) -> [String] {
    let ownClasses = trial.experiment.source.format.classes
    let byClass = Dictionary(zip(ownClasses, probabilities(logits: logits))) { first, _ in first }
    // The table has probability columns for the classes of all experiments. Classes of other experiments get empty
    // fields.
    return classes.map { name in byClass[name].map { "\($0)" } ?? "" }
  }
}
