/// The mean outputs of some models for images of all folds, with a row per image.
///
/// The *score* of some classes is their mean logit minus that of the other classes. If only the decisions are known, a
/// predicted class has the logit 1, and all others have 0.
package struct Responses: Sendable {
  package private(set) var folds: [Int] = []

  /// The index of each row's image in the test set of its fold.
  package private(set) var images: [Int] = []

  package private(set) var classes: [Int] = []
  private var patients: [Int] = []

  /// The fraction of the models that are right.
  private var accuracies: [Double] = []

  /// The logits of each row by class, without those that are 0.
  private var logits: [[Int: Double]] = []

  private var totals: [Double] = []
  private var classCount = 0

  /// - Parameter outcomes: for each fold, those of its models. Models that lack some of the images are left out.
  package init(_ outcomes: [[Outcomes]], usesLogits: Bool) {
    for (fold, all) in outcomes.enumerated() {
      guard let first = all.max(by: { $0.count < $1.count }) else { continue }
      let models = all.filter { $0.images == first.images }
      let weight = 1 / Double(models.count)
      for row in 0..<first.count {
        var mean: [Int: Double] = [:]
        for model in models {
          if !usesLogits { mean[model.predictedClasses[row], default: 0] += weight }
          for (index, logit) in model.logits(of: row).enumerated() where usesLogits {
            mean[index, default: 0] += weight * Double(logit)
          }
        }
        logits.append(mean)
        totals.append(mean.valuesInKeyOrder.reduce(0, +))
        accuracies.append(weight * Double(models.count { $0.predictedClasses[row] == first.trueClasses[row] }))
      }
      folds += repeatElement(fold, count: first.count)
      images += first.images
      classes += first.trueClasses
      patients += first.patients
      classCount = first.classCount
    }
  }

  private func scores(of side: [Int]) -> [Double] {
    zip(logits, totals).map { logits, total in
      let own = side.reduce(0) { $0 + (logits[$1] ?? 0) }
      return own / Double(side.count) - (total - own) / Double(classCount - side.count)
    }
  }

  /// Returns the score of some classes in their own images, minus that in the other images.
  package func gap(of side: [Int]) -> Slope? {
    let (isOwn, scores) = (classes.map { side.contains($0) ? 1.0 : 0 }, scores(of: side))
    // If each fold is a site with a single class, their offsets are all there is.
    return Slope(x: isOwn, y: scores, strata: folds, clusters: patients)
      ?? Slope(x: isOwn, y: scores, strata: folds.map { _ in 0 }, clusters: patients)
  }

  /// Returns the slope of the score of some classes on a value per row, among the images of one class and fold.
  package func slope(of side: [Int], on values: [Double]) -> Slope? {
    Slope(x: values, y: scores(of: side), strata: zip(folds, classes).map { $0 * classCount + $1 }, clusters: patients)
  }

  /// Returns the mean change of the score of some classes in another version of the same images.
  package func shift(of side: [Int], to edited: Responses) -> Slope? {
    guard edited.images == images, edited.folds == folds else { return nil }
    let rows = Array(images.indices)
    return Slope(
      x: rows.map { _ in 0 } + rows.map { _ in 1 }, y: scores(of: side) + edited.scores(of: side), strata: rows + rows,
      clusters: patients + patients)
  }

  /// Returns the accuracy on the images of all but some classes; `nil` if there are none.
  package func accuracy(besides side: [Int]) -> Double? {
    classes.indices.filter { !side.contains(classes[$0]) }.map { accuracies[$0] }.mean
  }

  /// Returns the accuracies where a cue agrees with the class and where it misleads; `nil` unless a class has both.
  /// Both have the same weights of the classes (Mantel and Haenszel, 1959).
  /// - Parameter agreement: for each row; `nil` if it is unknown.
  package func accuracies(by agreement: [Bool?]) -> (agreeing: Double, misleading: Double)? {
    var sums = (weight: 0.0, agreeing: 0.0, misleading: 0.0)
    for rows in Dictionary(grouping: classes.indices, by: { classes[$0] }).valuesInKeyOrder {
      let parts = [true, false].map { agrees in rows.filter { agreement[$0] == agrees }.map { accuracies[$0] } }
      guard let agreeing = parts[0].mean, let misleading = parts[1].mean else { continue }
      let weight = 1 / (1 / Double(parts[0].count) + 1 / Double(parts[1].count))
      sums = (sums.weight + weight, sums.agreeing + weight * agreeing, sums.misleading + weight * misleading)
    }
    return sums.weight > 0 ? (sums.agreeing / sums.weight, sums.misleading / sums.weight) : nil
  }
}
