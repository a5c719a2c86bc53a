import Foundation

/// The cross-entropy of smoothed labels and calibrated logits, as a function of the slope and the intercepts.
///
/// It is linear in the labels, so that they are summed once. An evaluation then takes one exponential per logit.
struct CalibrationLikelihood {
  /// The loss, and its derivatives with respect to the slope and to each intercept.
  typealias Loss = (value: Double, slope: Double, intercepts: [Double])

  private let logits: [[Double]]
  private let classes: [Int]

  /// For each true class, the part of a label that is spread over the other classes.
  private let smoothing: [Double]

  /// The observations, each with the sum of its labels.
  private var terms: [(logits: [Double], offsets: [Double], weight: Double)] = []

  /// The sum of the labels of each class.
  private var labelSums: [Double]

  /// The sum of the products of labels and logits.
  private var labeledLogitSum = 0.0

  /// Creates the likelihood of no observations.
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
    // Platt's 1 / (count + 2) amounts to one error per class, which are two in all. More classes share these two: an
    // error for each would limit the probabilities to 0.75 with two observations per class, however many are right.
    smoothing = counts.map { 1 / ($0 * Double(classCount) / 2 + 2) }
  }

  /// Adds all observations with a weight.
  /// - Parameter offsets: a row per observation, which is added to its calibrated logits; empty for none.
  mutating func addObservations(weight: Double, offsets: [[Float]] = []) {
    let zeros = labelSums.map { _ in 0.0 }
    for (index, (row, trueClass)) in zip(logits, classes).enumerated() {
      let offset = offsets.isEmpty ? zeros : offsets[index].map(Double.init)
      let own = 1 - smoothing[trueClass]
      let other = smoothing[trueClass] / Double(max(row.count - 1, 1))
      var total = 0.0
      for column in row.indices {
        // The smoothed labels are those of the logits without offsets, and are shifted with them.
        let label = weight * (column == trueClass ? own : other) * exp(offset[column] - offset[trueClass])
        total += label
        labelSums[column] += label
        labeledLogitSum += label * row[column]
      }
      terms.append((row, offset, total))
    }
  }

  /// Returns the sum over the observations, apart from a constant.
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
