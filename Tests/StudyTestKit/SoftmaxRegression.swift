import Foundation
import Randomness

/// A linear classifier of made-up features, which is trained in a millisecond.
package struct SoftmaxRegression {
  /// Classes x features.
  private var weights: [[Double]]

  /// Takes a few steps of gradient descent on the cross-entropy with balanced class weights.
  /// - Parameter seed: that of the initial weights; `nil` to start at 0.
  package init(features: [[Double]], classes: [Int], classCount: Int, seed: UInt64?) {
    var random = seed.map(RandomGenerator.init(seed:))
    weights = (0..<classCount).map { _ in features[0].map { _ in 0.3 * (random?.normal() ?? 0) } }
    let counts = (0..<classCount).map { classIndex in Double(classes.count { $0 == classIndex }) }
    for _ in 0..<5 {
      var next = weights
      for (values, trueClass) in zip(features, classes) {
        let odds = logits(of: values).map { exp(Double($0)) }
        let total = odds.reduce(0, +)
        for row in next.indices {
          let step = 0.2 * ((row == trueClass ? 1 : 0) - odds[row] / total) / counts[trueClass]
          for column in values.indices {
            next[row][column] += step * values[column]
          }
        }
      }
      weights = next
    }
  }

  package func logits(of features: [Double]) -> [Float] {
    weights.map { row in Float(zip(row, features).reduce(0) { $0 + $1.0 * $1.1 }) }
  }
}
