import Images

/// The results of a model on the variants of the test images, which show the causal effect of a region on predictions.
package struct VariantResults: Codable, Sendable, Equatable {
  package struct Outcome: Codable, Sendable, Equatable {
    package var accuracy: Double

    /// The fraction of the changed images whose predicted class changes too; `nil` if no image is changed.
    package var flipRate: Double?

    package init(accuracy: Double, flipRate: Double?) {
      self.accuracy = accuracy
      self.flipRate = flipRate
    }
  }

  /// The outcomes by `ImageVariant.change`.
  private(set) var outcomes: [String: Outcome]

  package init(outcomes: [ImageVariant: Outcome]) {
    self.outcomes = Dictionary(uniqueKeysWithValues: outcomes.map { ($0.change, $1) })
  }

  package subscript(variant: ImageVariant) -> Outcome? { outcomes[variant.change] }
}
