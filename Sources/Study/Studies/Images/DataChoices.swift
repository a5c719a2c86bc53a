import DatasetSources
import Datasets
import Documents
import Images

/// A summary of how an external test set is interpreted, such as which class is positive. The summary is shown before
/// any result, since most choices follow from the study.
package struct DataChoices: Codable, Sendable, Equatable {
  /// One line per choice. Each line begins with the name of the field with which the user can override the choice.
  package private(set) var lines: [String]

  /// - Parameters:
  ///   - layout: the layout of the image files; `nil` if the images are stored in arrays.
  ///   - patients: the path patterns that extract patient IDs, in addition to any patterns in `layout`.
  package init(layout: DatasetLayout?, patients: [WildcardPattern], hasPatients: Bool, model: Preprocessing) {
    let format = model.format
    let source = patients.isEmpty ? "named by the layout or the files" : patients.map(\.text).joined(separator: ", ")
    lines = (layout?.summaryLines ?? []) + ["patients: \(hasPatients ? source : "one per file")"]
    if layout?.labelRule.policy == nil, format.classes.count == 2, !model.lacksPositiveClass {
      lines.append("positive: \(format.classes[format.positiveClass])")
    }
  }

  package mutating func add(_ region: RegionSource) {
    lines.append("region: \(region.text)")
  }

  /// Returns all choices as one line, in the form `NAME is read with CHOICE; CHOICE`.
  package func text(about name: String) -> String {
    "\(name) is read with \(lines.joined(separator: "; "))"
  }
}
