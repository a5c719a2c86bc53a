import Foundation

/// The cross-entropy of smoothed labels and calibrated logits, as a function of the slope and the intercepts.
///
/// The loss is linear in the labels, so the terms that involve labels are summed once in advance. Evaluating the loss
/// then takes one exponential per logit.
struct CalibrationLikelihood {
  /// The loss, and its derivatives with respect to the slope and to each intercept.
  typealias Loss = (value: Double, slope: Double, intercepts: [Double])

  private let logits: [[Double]]
  private let classes: [Int]

  /// The amount of label smoothing for each true class: the probability mass that is moved to the other classes.
  private let smoothing: [Double]

  /// One term per added observation. Its `weight` is the sum of the observation's weighted, smoothed labels.
  private var terms: [(logits: [Double], offsets: [Double], weight: Double)] = []

  /// For each class, the sum of its weighted, smoothed labels over all observations.
  private var labelSums: [Double]

  /// The sum of the products of labels and logits.
  private var labeledLogitSum = 0.0

  /// Creates a likelihood without any terms. Call `addObservations(weight:offsets:)` to add the observations.
  /// - Parameter logits: at least one row.
  init(logits: [[Double]], classes: [Int]) {
    self.logits = logits
    self.classes = classes
    let classCount = logits[0].count
    labelSums = Array(repeating: 0, count: classCount)
    var counts = labelSums
    for index in classes {
      counts[index] += 1
    }
    // Platt's smoothing of 1 / (count + 2) is like adding one error to each of two classes. With more classes, we still
    // add two errors in total. One error per class would cap the probabilities at 0.75 if each class has two
    // observations, even if all predictions are right.
    smoothing = counts.map { 1 / ($0 * Double(classCount) / 2 + 2) }
  }

  /// Adds a term to the loss for each observation that was passed to the initializer, multiplied by `weight`.
  /// - Parameter offsets: a row per observation, which is added to its calibrated logits; empty for none.
  mutating func addObservations(weight: Double, offsets: [[Float]] = []) {
    let zeros = labelSums.map { _ in 0.0 }
    for (index, (row, trueClass)) in zip(logits, classes).enumerated() {
      let offset = offsets.isEmpty ? zeros : offsets[index].map(Double.init)
      let own = 1 - smoothing[trueClass]
      let other = smoothing[trueClass] / Double(max(row.count - 1, 1))
      var total = 0.0
      for column in row.indices {
        // The smoothing is defined for logits without offsets, so the labels are reweighted by the same offsets.
        let label = weight * (column == trueClass ? own : other) * exp(offset[column] - offset[trueClass])
        total += label
        labelSums[column] += label
        labeledLogitSum += label * row[column]
      }
      terms.append((row, offset, total))
    }
  }

  /// Returns the cross-entropy summed over the observations, up to an additive constant, and its derivatives.
  func loss(slope: Double, intercepts: [Double]) -> Loss {
    var loss: Loss = (
      value: zip(labelSums, intercepts).reduce(-slope * labeledLogitSum) { $0 - $1.0 * $1.1 },
      slope: -labeledLogitSum, intercepts: labelSums.map { -$0 }
    )
    var odds = intercepts
    for (row, offsets, weight) in terms {
      var maximum = -Double.infinity
      for column in row.indices {
        odds[column] = slope * row[column] + intercepts[column] + offsets[column]
        maximum = max(maximum, odds[column])
      }
      var sum = 0.0
      for column in row.indices {
        odds[column] = exp(odds[column] - maximum)
        sum += odds[column]
      }
      loss.value += weight * (maximum + log(sum))
      let factor = weight / sum
      for column in row.indices {
        loss.slope += factor * odds[column] * row[column]
        loss.intercepts[column] += factor * odds[column]
      }
    }
    return loss
  }
}
