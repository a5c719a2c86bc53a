import Documents

/// The fraction of images in each split.
package struct SplitFractions: Codable, Sendable, Equatable {
  package var training: Double
  package var validation: Double

  /// The fraction of the images that are tested; `nil` if the dataset defines the test set.
  package var test: Double?

  package init(training: Double, validation: Double, test: Double?) {
    self.training = training
    self.validation = validation
    self.test = test
  }

  /// The smallest number of folds. With fewer folds, the training set would be smaller than the other two.
  package static let minFolds = 3

  package static let standard = SplitFractions(training: 0.7, validation: 0.15, test: 0.15)

  init(_ fields: DocumentFields) throws {
    func fraction(_ field: DocumentField) throws -> Double {
      try field.number(in: 0.01...0.98)
    }

    self.init(
      training: try fraction(fields.required("training")), validation: try fraction(fields.required("validation")),
      test: try fields["test"].map(fraction))
    let sum = training + validation + (test ?? 0)
    guard abs(sum - 1) < 1e-6 else {
      throw fields.mapping.error(expected: "fractions with a sum of 1", found: "\((sum * 1e6).rounded() / 1e6)")
    }
  }
}
