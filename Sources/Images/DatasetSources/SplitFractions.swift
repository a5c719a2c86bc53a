import Documents

/// The fraction of images in each split.
package struct SplitFractions: Codable, Sendable, Equatable {
  package var training: Double
  package var validation: Double

  /// The fraction of images in the test set; `nil` if the dataset defines the test set.
  package var test: Double?

  package init(training: Double, validation: Double, test: Double?) {
    self.training = training
    self.validation = validation
    self.test = test
  }

  /// Cross-validation needs 3 folds: training, validation and test. So each class also needs 3 patients.
  package static let minFolds = 3

  package static let standard = SplitFractions(training: 0.7, validation: 0.15, test: 0.15)

  init(_ fields: DocumentFields) throws {
    let range = 0.01...0.98
    training = try fields.required("training").number(in: range)
    validation = try fields.required("validation").number(in: range)
    test = try fields["test"]?.number(in: range)
    let sum = training + validation + (test ?? 0)
    guard abs(sum - 1) < 1e-6 else {
      throw fields.mapping.error(expected: "fractions with a sum of 1", found: "\((sum * 1e6).rounded() / 1e6)")
    }
  }
}
