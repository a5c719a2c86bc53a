import Foundation
import Statistics

/// The one number by which epochs are selected, trials are pruned and configurations are ranked.
package struct ValidationScore: Codable, Sendable, Equatable {
  /// The balanced accuracy or, if a shortcut can be tested, its mean with the lowest accuracy in such a test, 0...1.
  package let value: Double

  /// Whether chance may explain the balanced accuracy.
  package let mayBeGuessing: Bool

  /// The fraction by which the balanced cross-entropy of the uncalibrated logits is below that of guessing (McFadden's
  /// pseudo-R²). It is near 0 while the weights have hardly moved, even if the logits already rank the images.
  package let explainedLoss: Double

  /// Whether the model may have learned nothing yet.
  package var isUntrained: Bool { mayBeGuessing || abs(explainedLoss) < 0.01 }

  /// The value that a pruner compares. All models that may be untrained are tied, so that none prunes another.
  package var pruningValue: Double { isUntrained ? 0 : value }

  /// The level of the test against chance. It is low, since a search repeats the test for many epochs and trials.
  private static let significanceLevel = 0.01

  package init(value: Double, mayBeGuessing: Bool, explainedLoss: Double) {
    self.value = value
    self.mayBeGuessing = mayBeGuessing
    self.explainedLoss = explainedLoss
  }

  /// - Parameters:
  ///   - areCorrect: whether the prediction for each validation image is correct; at least one.
  ///   - logits: the uncalibrated logits of each image.
  ///   - patients: the images of each patient.
  ///   - subgroups: the images of each subgroup that counts; empty without groups.
  package init(
    areCorrect: [Bool], logits: [[Float]], classes: [Int], patients: [[Int]], subgroups: [[Int]],
    robustAccuracy: Double?
  ) {
    let sizes = Dictionary(grouping: classes, by: \.self).mapValues { Double($0.count) }
    let chance = 1 / Double(max(sizes.count, 2))
    let loss = zip(logits, classes).reduce(0.0) { sum, image in
      let odds = image.0.reduce(0) { $0 + exp(Double(min($1 - image.0[image.1], 30))) }
      return sum + log(odds) * chance / sizes[image.1, default: 1]
    }
    explainedLoss = loss.isFinite ? 1 + loss / log(chance) : 0
    // A model that guesses gains nothing on average. A patient of a rare class weighs more, in the variance too.
    let gains = patients.map { images in
      images.reduce(0.0) { $0 + ((areCorrect[$1] ? 1 : 0) - chance) / sizes[classes[$1], default: 1] }
    }
    let standardError = gains.reduce(0) { $0 + $1 * $1 }.squareRoot()
    mayBeGuessing = gains.reduce(0, +) <= -NormalDistribution.quantile(Self.significanceLevel) * standardError

    let accuracy = balancedAccuracy(areCorrect, classes: classes)
    let bySubgroup = subgroups.map { images in Double(images.count { areCorrect[$0] }) / Double(images.count) }
    guard let worst = (bySubgroup + [robustAccuracy].compactMap(\.self)).min() else {
      value = accuracy
      return
    }
    // No shortcut can mislead a model that guesses, which would thus beat all models that have learned one.
    value = (accuracy + (mayBeGuessing ? 0 : worst)) / 2
  }
}
