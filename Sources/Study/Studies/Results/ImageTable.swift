import Attribution
import Documents

/// The contents of `images.csv`: one row per trial and test image.
public struct ImageTable: Sendable {
  public let header: [String]
  private let records: [TrialRecord]
  private let datasets: [DatasetRecord]
  private let classes: [String]
  private let methods: [AttributionMethodKind]

  public init(_ records: some Sequence<TrialRecord>, datasets: [DatasetRecord] = []) {
    let sorted = records.sorted { $0.trial.number < $1.trial.number }
    let usedMethods = Set(sorted.compactMap(\.result).flatMap(\.imageMetrics.keys))
    self.records = sorted.filter { $0.result?.trueClasses.isEmpty == false }
    self.datasets = datasets
    classes = ResultsTable.classes(self.records)
    methods = AttributionMethodKind.allCases.filter(usedMethods.contains)
    // Class names keep their case, as in the column `class`. They are numbered if two of them differ only in case.
    let areDistinct = Set(classes.map { $0.uppercased() }).count == classes.count
    let probabilities = classes.enumerated().map { "probability_" + (areDistinct ? "" : "\($0 + 1)_") + $1 }
    header =
      ["trial", "trial_id", "image", "file", "group", "class", "predicted"] + probabilities
      + methods.flatMap { method in Metric.Quantity.mapQuantities.map { "\(method.rawValue)_\($0.rawValue)" } }
  }

  public var isEmpty: Bool { records.isEmpty }

  /// Calls `body` with the header, and then with the rows of each trial, since the whole table can take gigabytes.
  public func forEachPart(_ body: (String) throws -> Void) rethrows {
    try body(CSVWriter.line(header))
    for record in records {
      try body(rows(record))
    }
  }

  private func rows(_ record: TrialRecord) -> String {
    guard let result = record.result else { return "" }
    let experimentClasses = record.trial.experiment.source.format.classes
    /// For each class of the table, its index in the experiment; `nil` if the experiment does not have the class.
    let classIndices = classes.map { experimentClasses.firstIndex(of: $0) }
    let images = datasets.testImages(of: record.trial)

    func className(_ index: Int) -> String {
      experimentClasses.indices.contains(index) ? experimentClasses[index] : "\(index)"
    }

    func text(_ texts: [String]?, _ index: Int) -> String {
      guard let texts, texts.indices.contains(index) else { return "" }
      return texts[index]
    }

    return zip(result.trueClasses, result.predictions).enumerated().map { index, classPair -> String in
      let (trueClass, predictedClass) = classPair
      let probabilities = Array(result.probabilities?[index] ?? [])
      var fields = [
        "\(record.trial.number)", record.trial.id, "\(index)", text(images?.files, index),
        text(images?.groups, index), className(trueClass), className(predictedClass),
      ]
      fields += classIndices.map { classIndex in
        classIndex.flatMap { $0 < probabilities.count ? "\(probabilities[$0])" : nil } ?? ""
      }
      for method in methods {
        fields += Metric.Quantity.mapQuantities.map { result.imageMetrics[method]?.text($0, image: index) ?? "" }
      }
      return CSVWriter.line(fields)
    }.joined()
  }
}
