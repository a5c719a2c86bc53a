import Attribution
import Documents

/// The contents of `images.csv`: one row per trial and test image, including those of external test sets.
package struct ImageTable: Sendable {
  package let header: [String]
  private let records: [TrialRecord]
  private let testSets: TestSets
  private let classes: [String]
  private let methods: [AttributionMethodKind]

  package init(_ records: some Sequence<TrialRecord>, testSets: TestSets = TestSets()) {
    let sorted = records.sorted { $0.trial.number < $1.trial.number }
    let usedMethods = Set(sorted.compactMap(\.result).flatMap(\.imageMetrics.keys))
    self.records = sorted.filter { $0.result?.trueClasses.isEmpty == false }
    self.testSets = testSets
    classes = ResultsTable.classes(self.records)
    methods = AttributionMethodKind.allCases.filter(usedMethods.contains)
    // Class names keep their case, as in the column `class`. They are numbered if two of them differ only in case.
    let areDistinct = Set(classes.map { $0.uppercased() }).count == classes.count
    let probabilities = classes.enumerated().map { index, name in
      areDistinct ? "probability_\(name)" : "probability_\(index + 1)_\(name)"
    }
    let mapMetrics = methods.flatMap { method in
      Metric.Quantity.mapQuantities.map { "\(method.rawValue)_\($0.rawValue)" }
    }
    let imageColumns = ["trial", "trial_id", "test_set", "image", "file", "patient", "group", "class", "predicted"]
    header = imageColumns + probabilities + mapMetrics
  }

  package var isEmpty: Bool { records.isEmpty }

  /// Calls `body` with the header, and then with the rows of each trial, since the whole table can take gigabytes.
  package func forEachPart(_ body: (String) throws -> Void) rethrows {
    try body(CSVWriter.line(header))
    for record in records {
      try body(rows(record))
    }
  }

  private func rows(_ record: TrialRecord) -> String {
    guard let result = record.result else { return "" }
    let ownImages = testSets.datasets.testImages(of: record.trial)
    let own = zip(result.trueClasses, result.predictions).enumerated().map { index, classPair in
      let prediction = predictionFields(
        of: record.trial, trueClass: classPair.0, predicted: classPair.1, result.probabilities?[index] ?? [])
      let mapMetrics = methods.flatMap { method in
        Metric.Quantity.mapQuantities.map { result.imageMetrics[method]?.text($0, image: index) ?? "" }
      }
      return imageFields(of: record.trial, testSet: "internal", ownImages, index) + prediction + mapMetrics
    }
    let noMapMetrics = [String](repeating: "", count: methods.count * Metric.Quantity.mapQuantities.count)
    let external = testSets.tested(record, scope: .external).flatMap { set in
      let predictions = set.predictions
      let count = predictions.classCount
      return predictions.trueClasses.indices.map { index in
        let prediction = predictionFields(
          of: record.trial, trueClass: predictions.trueClasses[index], predicted: predictions.predictedClasses[index],
          predictions.probabilities[index * count..<(index + 1) * count])
        return imageFields(of: record.trial, testSet: set.name ?? "", set.images, index) + prediction + noMapMetrics
      }
    }
    return (own + external).map(CSVWriter.line).joined()
  }

  private func imageFields(of trial: Trial, testSet: String, _ images: TestImages?, _ index: Int) -> [String] {
    let texts = [images?.files, images?.patientNames, images?.groups].map { texts -> String in
      guard let texts, texts.indices.contains(index) else { return "" }
      return texts[index]
    }
    return ["\(trial.number)", trial.id, testSet, "\(index)"] + texts
  }

  private func predictionFields(
    of trial: Trial, trueClass: Int, predicted: Int, _ probabilities: ArraySlice<Float>
  ) -> [String] {
    let ownClasses = trial.experiment.source.format.classes
    let names = [trueClass, predicted].map { ownClasses.indices.contains($0) ? ownClasses[$0] : "\($0)" }
    let byClass = Dictionary(zip(ownClasses, probabilities)) { first, _ in first }
    // The table may have classes of other experiments.
    return names + classes.map { name in byClass[name].map { "\($0)" } ?? "" }
  }
}
