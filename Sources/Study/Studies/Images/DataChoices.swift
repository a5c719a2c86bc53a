import DatasetSources
import Documents
import Images

/// The decisions about an external test set that may be guesses, and so are shown before any result.
package struct DataChoices: Codable, Sendable, Equatable {
  /// A line per decision, which begins with the field that corrects it.
  package private(set) var lines: [String]

  /// - Parameters:
  ///   - layout: `nil` for arrays.
  ///   - patients: the patterns that name the patients, besides those of the layout.
  package init(layout: DatasetLayout?, patients: [WildcardPattern], hasPatients: Bool, format: ImageFormat) {
    let source = patients.isEmpty ? "named by the layout or the files" : patients.map(\.text).joined(separator: ", ")
    lines = (layout?.summaryLines ?? []) + ["patients: \(hasPatients ? source : "not named")"]
    if layout?.labelRule.policy == nil, format.classes.count == 2 {
      lines.append("positive: \(format.classes[format.positiveClass])")
    }
  }

  package mutating func add(_ policy: EvaluationPlan.SwapPolicy, for subject: ImageSubject) {
    lines.append("swap_test: \(policy.resolved(for: subject).rawValue) (\(subject.text))")
  }

  /// Returns the decisions in one line, after the name of the images.
  package func text(about name: String) -> String {
    "\(name) is read with \(lines.joined(separator: "; "))"
  }
}
