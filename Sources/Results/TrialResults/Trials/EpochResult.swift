import Attribution

/// The loss and accuracy of one training epoch, and of the validation after it.
package struct EpochResult: Codable, Sendable, Equatable {
  /// The mean of the whole loss, including the heatmap term. That of a label which shares its network is without it.
  package var trainingLoss: Double

  /// The accuracy of the predictions made during training, 0...1.
  package var trainingAccuracy: Double

  /// The mean classification loss on the validation images, without the heatmap term.
  package var validationLoss: Double

  /// The accuracy on the validation images. Like the test accuracy, it is computed with the calibration and the
  /// decision threshold applied.
  package var validationAccuracy: Double

  /// The mean validation accuracy over the classes; `nil` if it equals `validationAccuracy`.
  package var balancedAccuracy: Double?

  /// The validation accuracy if irrelevant regions are exchanged between classes; `nil` if it was not computed.
  package var robustAccuracy: Double?

  /// The accuracy of the swap test on the validation images; `nil` if it was not computed.
  package var swapAccuracy: Double?

  package var score: ValidationScore

  /// The mean score and validation loss of all labels that share the network, by which its epochs are compared; `nil`
  /// if it is not shared, or if they are not compared.
  package var meanOfLabels: Rank?

  package struct Rank: Codable, Sendable, Equatable {
    let score: Double
    let loss: Double

    /// - Precondition: there is a result.
    package init(meanOf results: [EpochResult]) {
      score = results.map(\.score.value).reduce(0, +) / Double(results.count)
      loss = results.map(\.validationLoss).reduce(0, +) / Double(results.count)
    }
  }

  var rank: Rank { meanOfLabels ?? Rank(meanOf: [self]) }

  /// The norms of the gradients for the epoch's first batch; `nil` without a heatmap term.
  package var gradientNorms: GradientNorms?

  package init(
    trainingLoss: Double, trainingAccuracy: Double, validationLoss: Double, validationAccuracy: Double,
    balancedAccuracy: Double? = nil, robustAccuracy: Double? = nil, swapAccuracy: Double? = nil, score: ValidationScore,
    gradientNorms: GradientNorms? = nil
  ) {
    self.trainingLoss = trainingLoss
    self.trainingAccuracy = trainingAccuracy
    self.validationLoss = validationLoss
    self.validationAccuracy = validationAccuracy
    self.balancedAccuracy = balancedAccuracy
    self.robustAccuracy = robustAccuracy
    self.swapAccuracy = swapAccuracy
    self.score = score
    self.gradientNorms = gradientNorms
  }

  /// The accuracy that must reach `min_selection_accuracy`: the robust accuracy if it was computed, and otherwise the
  /// balanced accuracy.
  package var selectionAccuracy: Double { robustAccuracy ?? balancedAccuracy ?? validationAccuracy }
}
