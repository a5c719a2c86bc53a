import Statistics

/// A confusion matrix that is averaged over models. Each image counts once in total: if 4 models were tested on an
/// image, each of their predictions counts 1/4.
package struct MeanConfusion: Sendable {
  /// `counts[a][b]` is the number of images of class `a` that were predicted as class `b`, on average over the models.
  package let counts: [[Double]]

  /// - Parameter folds: `folds[f][m]` is the confusion matrix of model `m` on the test images of fold `f`. There must
  ///   be at least one fold, and at least one model per fold.
  package init(folds: [[ConfusionMatrix]]) {
    let classes = folds[0][0].counts.indices
    counts = classes.map { row in
      classes.map { column in
        folds.reduce(0) { sum, models in
          sum + Double(models.reduce(0) { $0 + $1.counts[row][column] }) / Double(models.count)
        }
      }
    }
  }

  /// Creates the matrix of a single model.
  package init(_ matrix: ConfusionMatrix) {
    self.init(folds: [[matrix]])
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
