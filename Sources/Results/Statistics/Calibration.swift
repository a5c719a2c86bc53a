import Foundation

/// Turns the logits of a classifier into probabilities that match the frequencies of the classes: a common slope and an
/// intercept per class. For two classes, this is Platt scaling (Platt, 1999).
package struct Calibration: Codable, Sendable, Equatable {
  /// The common slope. It is positive, so that the order of the predictions, and with it the AUROC, stays the same.
  package let slope: Double

  /// The intercepts, one per class.
  package let intercepts: [Double]

  /// The smallest slope for standardized logits. It is reached if they say nothing about the held-out observations.
  private static let minSlope = 0.02

  /// The weight of a fit without offsets beside that with them. It decides if the offsets alone predict the classes of
  /// nearly all observations, which then say nothing about the logits.
  private static let weightWithoutOffsets = 0.1

  /// Creates a calibration that changes nothing.
  package init(classCount: Int) {
    slope = 1
    intercepts = Array(repeating: 0, count: classCount)
  }

  /// Finds the calibration with the highest likelihood of the true classes. The labels are smoothed as in Platt's
  /// method, so that a classifier without errors on a few observations stays uncertain.
  /// - Parameters:
  ///   - logits: a row of finite numbers per observation, which the classifier was not trained on; at least one row.
  ///   - classes: the true class of each.
  ///   - offsets: a row per observation, which is added to its calibrated logits only in this fit; empty for none.
  package init(logits: [[Float]], classes: [Int], offsets: [[Float]] = []) {
    let classCount = logits[0].count
    let (rows, means, scale) = Self.standardized(logits)
    let targets = Self.smoothedLabels(classes, classCount: classCount)
    let noOffsets = logits.map { $0.map { _ in Float(0) } }
    let terms: [([[Float]], Double)] =
      offsets.isEmpty ? [(noOffsets, 1)] : [(offsets, 1), (noOffsets, Self.weightWithoutOffsets)]
    /// The values are the logarithm of the slope above its minimum, followed by the intercepts.
    func loss(_ values: [Float]) -> LBFGS.Evaluation {
      let excess = exp(Double(values[0]))
      var loss = 0.0
      var gradient = [Double](repeating: 0, count: values.count)
      for (offsets, weight) in terms {
        for ((row, offset), trueClass) in zip(zip(rows, offsets), classes) {
          let scaled = row.indices.map { (Self.minSlope + excess) * row[$0] + Double(values[1 + $0] + offset[$0]) }
          // The smoothed labels are those of the logits without offsets, and are shifted with them.
          let labels = offset.enumerated().map { index, own -> Double in
            let target = index == trueClass ? targets[trueClass].own : targets[trueClass].other
            return weight * target * exp(Double(own - offset[trueClass]))
          }
          let total = labels.reduce(0, +)
          for (index, logarithm) in logSoftmax(scaled).enumerated() {
            let error = total * exp(logarithm) - labels[index]
            loss -= labels[index] * logarithm
            gradient[0] += error * row[index] * excess
            gradient[1 + index] += error
          }
        }
      }
      let count = Double(rows.count)
      return (Float(loss / count), gradient.map { Float($0 / count) })
    }

    let solution = LBFGS.minimum(from: Array(repeating: 0, count: 1 + classCount), maxIterations: 100, of: loss)
    let slope = (Self.minSlope + exp(Double(solution[0]))) / scale
    self.slope = slope
    intercepts = zip(solution.dropFirst(), means).map { Double($0) - slope * $1 }
  }

  /// Returns the calibrated logit of each class.
  func calibrated(_ logits: [Float]) -> [Float] {
    zip(logits, intercepts).map { Float(slope * Double($0) + $1) }
  }

  /// Returns the calibrated probability of each class.
  package func probabilities(_ logits: [Float]) -> [Float] {
    Statistics.probabilities(logits: calibrated(logits))
  }

  /// Returns the logits minus the mean of their class and the mean of their row, divided by their root mean square.
  private static func standardized(_ logits: [[Float]]) -> (rows: [[Double]], means: [Double], scale: Double) {
    let means = logits[0].indices.map { index in logits.reduce(0) { $0 + Double($1[index]) } / Double(logits.count) }
    let rows = logits.map { row -> [Double] in
      let deviations = zip(row, means).map { Double($0) - $1 }
      let mean = deviations.reduce(0, +) / Double(deviations.count)
      return deviations.map { $0 - mean }
    }
    let meanSquare = rows.joined().reduce(0) { $0 + $1 * $1 } / Double(rows.count * means.count)
    // Equal logits have no scale.
    let scale = meanSquare > 1e-18 ? meanSquare.squareRoot() : 1
    return (rows.map { row in row.map { $0 / scale } }, means, scale)
  }

  /// Returns two target probabilities for each true class: one for the class itself, and one for each other class.
  private static func smoothedLabels(_ classes: [Int], classCount: Int) -> [(own: Double, other: Double)] {
    var counts = [Double](repeating: 0, count: classCount)
    for index in classes {
      counts[index] += 1
    }
    return counts.map { (own: ($0 + 1) / ($0 + 2), other: 1 / ($0 + 2) / Double(max(classCount - 1, 1))) }
  }
}
