import Foundation

/// Turns the logits of a classifier into probabilities that match the frequencies of the classes: a common slope and an
/// intercept per class. For two classes, this is Platt scaling (Platt, 1999), and for more, bias-corrected temperature
/// scaling (Alexandari et al., 2020).
package struct Calibration: Codable, Sendable, Equatable {
  /// The common slope. It is positive, so that the order of the predictions, and with it the AUROC, stays the same.
  package let slope: Double

  /// The intercepts, one per class.
  package let intercepts: [Double]

  /// The smallest allowed slope, for standardized logits. The fit reaches this limit if the logits carry no information
  /// about the classes of the held-out observations.
  private static let minSlope = 0.02

  /// If offsets are given, the loss is the loss with offsets plus this weight times the loss without offsets. The
  /// second term determines the fit if the offsets alone predict nearly all classes, since the first term then hardly
  /// depends on the slope.
  private static let weightWithoutOffsets = 0.1

  /// Creates a calibration that changes nothing.
  package init(classCount: Int) {
    slope = 1
    intercepts = Array(repeating: 0, count: classCount)
  }

  /// Finds the calibration with the highest likelihood of the true classes. The labels are smoothed as in Platt's
  /// method, so that a classifier without errors on a few observations stays uncertain.
  ///
  /// With many classes, each intercept is based on few observations or none. The intercepts would overfit, which would
  /// also inflate the slope. They therefore have a normal prior with precision `1 - 2 / classCount`.
  /// - Parameters:
  ///   - logits: observations x classes, all finite, with at least one row. The classifier must not have been trained
  ///     on these observations.
  ///   - classes: the true class of each observation.
  ///   - offsets: observations x classes, or empty for no offsets. They are added to the calibrated logits during this
  ///     fit only.
  package init(logits: [[Float]], classes: [Int], offsets: [[Float]] = []) {
    let classCount = logits[0].count
    let (rows, means, scale) = Self.standardized(logits)
    var likelihood = CalibrationLikelihood(logits: rows, classes: classes)
    if !offsets.isEmpty { likelihood.addObservations(weight: 1, offsets: offsets) }
    likelihood.addObservations(weight: offsets.isEmpty ? 1 : Self.weightWithoutOffsets)
    let precision = max(1 - 2 / Double(classCount), 0)
    // The optimizer measures intercepts in multiples of `unit`. This gives the loss a similar curvature in the
    // intercepts and in the slope, which saves iterations.
    let unit = (Double(classCount) / 2).squareRoot()
    let count = Double(rows.count)

    /// `values[0]` is `log(slope - minSlope)`, and the remaining values are the intercepts divided by `unit`.
    func loss(_ values: [Float]) -> LBFGS.Evaluation {
      let excess = exp(Double(values[0]))
      let intercepts = values.dropFirst().map { unit * Double($0) }
      let loss = likelihood.loss(slope: Self.minSlope + excess, intercepts: intercepts)
      let penalty = precision / 2 * intercepts.reduce(0) { $0 + $1 * $1 }
      let gradient = [loss.slope * excess] + zip(loss.intercepts, intercepts).map { unit * ($0 + precision * $1) }
      return (Float((loss.value + penalty) / count), gradient.map { Float($0 / count) })
    }

    let solution = LBFGS.minimum(from: Array(repeating: 0, count: 1 + classCount), maxIterations: 100, of: loss)
    let slope = (Self.minSlope + exp(Double(solution[0]))) / scale
    self.slope = slope
    intercepts = zip(solution.dropFirst(), means).map { unit * Double($0) - slope * $1 }
  }

  /// Returns the calibrated logit of each class.
  func calibrated(_ logits: [Float]) -> [Float] {
    zip(logits, intercepts).map { Float(slope * Double($0) + $1) }
  }

  /// Returns the calibrated probability of each class.
  package func probabilities(_ logits: [Float]) -> [Float] {
    Statistics.probabilities(logits: calibrated(logits))
  }

  /// Standardizes logits (observations x classes): subtracts the mean of each column, then the mean of each row, and
  /// divides by the root mean square of the result. Also returns the column means and the divisor.
  private static func standardized(_ logits: [[Float]]) -> (rows: [[Double]], means: [Double], scale: Double) {
    let means = logits[0].indices.map { index in logits.reduce(0) { $0 + Double($1[index]) } / Double(logits.count) }
    let rows = logits.map { row -> [Double] in
      let deviations = zip(row, means).map { Double($0) - $1 }
      let mean = deviations.reduce(0, +) / Double(deviations.count)
      return deviations.map { $0 - mean }
    }
    let meanSquare = rows.joined().reduce(0) { $0 + $1 * $1 } / Double(rows.count * means.count)
    // If all centered logits are 0, they are left unscaled to avoid a division by 0.
    let scale = meanSquare > 1e-18 ? meanSquare.squareRoot() : 1
    return (rows.map { row in row.map { $0 / scale } }, means, scale)
  }
}
