import Statistics

/// A confusion matrix that is averaged over models. Each image counts once in total: if 4 models were tested on an
/// image, each of their predictions counts 1/4.
package struct MeanConfusion: Sendable {
  /// `counts[a][b]` is the number of images of class `a` that were predicted as class `b`, on average over the models.
  package let counts: [[Double]]

  /// - Parameter folds: the outcomes of the models of each fold. There is at least one fold, and one model per fold.
  package init(folds: [[Outcomes]]) {
    let classCount = folds[0][0].classCount
    var counts = [[Double]](repeating: [Double](repeating: 0, count: classCount), count: classCount)
    for models in folds {
      let pairs = models.flatMap { zip($0.trueClasses, $0.predictedClasses).map { $0 * classCount + $1 } }
      for (pair, members) in Dictionary(grouping: pairs, by: \.self) {
        counts[pair / classCount][pair % classCount] += Double(members.count) / Double(models.count)
      }
    }
    self.counts = counts
  }

  /// Creates the matrix of a single model.
  package init(_ outcomes: Outcomes) {
    self.init(folds: [[outcomes]])
  }

  package func observationCount(of classIndex: Int) -> Int {
    Int(counts[classIndex].reduce(0, +).rounded())
  }

  /// Returns the fraction of the images of `trueClass` that are predicted as `predictedClass`; `nil` if `trueClass` has
  /// no images.
  package func fraction(of trueClass: Int, predictedAs predictedClass: Int) -> Double? {
    let count = observationCount(of: trueClass)
    return count > 0 ? counts[trueClass][predictedClass] / Double(count) : nil
  }
}
