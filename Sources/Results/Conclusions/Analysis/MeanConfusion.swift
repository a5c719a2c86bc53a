import Statistics

/// A confusion matrix in which each image counts once, divided among the models that were tested on it.
package struct MeanConfusion: Sendable {
  /// `counts[a][b]` images of class a were predicted to be of class b, on average over the models.
  package let counts: [[Double]]

  /// - Parameter folds: for each of one or more sets of images, the matrices of one or more models.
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

  /// Returns the fraction of a class that is predicted to be of some class; `nil` if it has no images.
  package func fraction(of trueClass: Int, predictedAs predictedClass: Int) -> Double? {
    let count = observationCount(of: trueClass)
    return count > 0 ? counts[trueClass][predictedClass] / Double(count) : nil
  }
}
