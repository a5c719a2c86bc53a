import Statistics

/// A test image that is misclassified by more than half of the models that were tested on it.
struct Misclassification {
  let trueClass: Int
  let predictedClass: Int

  /// The mean of the models' logits, one per class.
  let logits: [Float]

  /// The `trial_id` and the `image` of a row of `images.csv` that names the file; empty if there is no such table.
  let key: [String]

  /// Returns `nil` unless more than half of the models misclassify the image.
  /// - Parameter sets: the predictions of one or more models for the same images.
  init?(image: Int, in sets: [Outcomes], key: [String] = []) {
    let trueClass = sets[0].trueClasses[image]
    let wrong = sets.map { $0.predictedClasses[image] }.filter { $0 != trueClass }
    guard 2 * wrong.count > sets.count, !sets.contains(where: \.logits.isEmpty) else { return nil }
    let rows = sets.map { Array($0.logits(of: image)) }
    let logits = rows[0].indices.map { index in rows.reduce(0) { $0 + $1[index] / Float(rows.count) } }
    predictedClass = wrong.max { logits[$0] < logits[$1] } ?? wrong[0]
    self.trueClass = trueClass
    self.logits = logits
    self.key = key
  }

  /// The log-odds of the predicted class.
  var confidence: Double { logOdds(logits: logits)[predictedClass] }
}

extension [Misclassification] {
  /// Returns the table of the most confident errors.
  func table(maxCount: Int = 20, className: (Int) -> String, caption: String) -> Table {
    let ranked = sorted {
      ($1.confidence, $0.trueClass, $0.predictedClass) < ($0.confidence, $1.trueClass, $1.predictedClass)
    }
    let rows = ranked.prefix(maxCount).map { error -> [RichText] in
      let probability = Double(probabilities(logits: error.logits)[error.predictedClass])
      let classes = [error.trueClass, error.predictedClass].map(className)
      return (classes + [NumberText.percent(probability)] + error.key).map { RichText($0) }
    }
    let keys: [Table.Column] = first?.key.isEmpty == false ? [.text("trial_id"), .number("image")] : []
    return Table(
      caption: "\(caption) Check the labels of these images.",
      columns: [.text("class"), .text("predicted"), .number("probability")] + keys, rows: rows)
  }
}
