import Documents
import PixelProcessing

/// A problem with a dataset that does not prevent training.
package struct DatasetWarning: Codable, Sendable, Hashable {
  /// The description of the problem. For warnings that can overturn a conclusion, the terminal shows this text without
  /// `details`.
  package private(set) var problem: String

  /// Further sentences after `problem`, such as how to fix it, or `nil` if there are none.
  package private(set) var details: String?

  /// The positions of patient and file names in `problem` and in `details`; see `SensitiveText.nameRanges`.
  private var problemNames: [Range<Int>]
  private var detailNames: [Range<Int>]

  package var text: String { details.map { "\(problem) \($0)" } ?? problem }

  /// Whether the problem can invalidate a study's conclusion, such as test images among the training images.
  package var canOverturnConclusion: Bool

  /// A clause that says why test images do not represent new images, such as `color alone reveals the class`, or `nil`.
  package var testSetBias: String?

  /// The image property that predicts the class, or `nil` if the warning is about something else.
  package var property: PropertyAccuracy?

  /// Whether the problem disappears if the loss weights the classes.
  package var isRemediedByClassWeights = false

  /// The name of the column that the warning is about, or `nil`. The warning is dropped if the study file lists this
  /// column in `not_shortcuts`.
  package var column: String?

  package init(
    _ problem: SensitiveText, details: SensitiveText? = nil, canOverturnConclusion: Bool = false,
    testSetBias: String? = nil
  ) {
    self.problem = problem.text
    self.details = details?.text
    problemNames = problem.nameRanges
    detailNames = details?.nameRanges ?? []
    self.canOverturnConclusion = canOverturnConclusion
    self.testSetBias = testSetBias
  }

  /// `text`, with the names of patients and files marked as sensitive.
  package var message: SensitiveText {
    let start = SensitiveText(problem, nameRanges: problemNames)
    return details.map { "\(start) \(SensitiveText($0, nameRanges: detailNames))" } ?? start
  }

  /// Returns a copy of the warning in which `replacement` has been applied to each name, or list of names, of patients
  /// and files.
  package func replacingNames(with replacement: (String) -> String) -> DatasetWarning {
    var warning = self
    warning.problem = SensitiveText(problem, nameRanges: problemNames).replacingNames(with: replacement)
    warning.details = details.map { SensitiveText($0, nameRanges: detailNames).replacingNames(with: replacement) }
    warning.problemNames = []
    warning.detailNames = []
    return warning
  }
}
