import Documents
import PixelProcessing

/// A problem with a dataset that does not prevent training.
package struct DatasetWarning: Codable, Sendable, Hashable {
  /// The problem. If it can overturn a conclusion, a terminal shows it without the details.
  package private(set) var problem: String

  /// The sentences that follow, such as the fix; `nil` for none.
  package private(set) var details: String?

  /// The `SensitiveText.nameRanges` of `problem` and of `details`.
  private var problemNames: [Range<Int>]
  private var detailNames: [Range<Int>]

  package var text: String { details.map { "\(problem) \($0)" } ?? problem }

  /// Whether the problem can invalidate a study's conclusion, such as test images among the training images.
  package var canOverturnConclusion: Bool

  /// A clause that says why test images do not represent new images, such as `color alone reveals the class`, or `nil`.
  package var testSetBias: String?

  /// The property that reveals a class, if that is the problem.
  package var property: PropertyAccuracy?

  /// Whether the problem disappears if the loss weights the classes.
  package var isRemediedByClassWeights = false

  /// The name of the column that the warning is about, which disappears if that is dismissed; `nil` for none.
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

  /// The `text` with its names marked.
  package var message: SensitiveText {
    let start = SensitiveText(problem, nameRanges: problemNames)
    return details.map { "\(start) \(SensitiveText($0, nameRanges: detailNames))" } ?? start
  }

  /// Returns the warning with another text in place of each name or list of names of patients and files.
  package func replacingNames(with replacement: (String) -> String) -> DatasetWarning {
    var warning = self
    warning.problem = SensitiveText(problem, nameRanges: problemNames).replacingNames(with: replacement)
    warning.details = details.map { SensitiveText($0, nameRanges: detailNames).replacingNames(with: replacement) }
    warning.problemNames = []
    warning.detailNames = []
    return warning
  }
}
