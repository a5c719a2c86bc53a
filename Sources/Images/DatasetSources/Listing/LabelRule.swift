import Documents
import Foundation

/// The way in which labels become classes: the YAML keys `label_threshold` and `labels`.
package enum LabelRule: Codable, Sendable, Equatable {
  /// Every label is the name of a class.
  case name

  /// Numbers below the threshold form one class, and all other numbers the second.
  case threshold(Double)

  /// Every label is a binary task, and all share one split. `DatasetSettings.label` selects one.
  case several(LabelPolicy)

  static let fields =
    [
      FieldDefinition(
        "label_threshold",
        """
        Divides labels that are numbers, such as probabilities, into two classes: `0.5` gives `below 0.5` and `from \
        0.5`.
        """)
    ] + LabelPolicy.fields

  init(_ fields: DocumentFields) throws {
    if let policy = try LabelPolicy(fields) {
      self = .several(policy)
    } else if let threshold = try fields["label_threshold"]?.number(in: -1e30...1e30) {
      self = .threshold(threshold)
    } else {
      self = .name
    }
  }

  /// The fields of a study file that state the rule, whose labels are in a list or else in columns.
  package func yamlEntries(areListed: Bool) -> [YAMLEntry] {
    guard let policy else { return [] }
    let values = policy.values.sorted { ($0.value, $0.key) > ($1.value, $1.key) }
    var entries = [YAMLEntry.field("labels", policy.names.isEmpty ? "all" : .list(policy.names.map(YAMLValue.text)))]
    if areListed { entries.append(.field("label_separator", .text(policy.separators))) }
    if !values.isEmpty {
      entries.append(
        .field("label_values", .mapping(values.map { (Int($0) == nil ? YAMLText.scalar($0) : $0, .text($1.rawValue)) }))
      )
    }
    return entries
  }

  /// The policy of `several`; `nil` for other rules.
  package var policy: LabelPolicy? { if case .several(let policy) = self { policy } else { nil } }

  /// Whether an image may have several labels.
  var readsLists: Bool { policy != nil }

  /// Returns the class of an image. An empty label, or one for a missing value such as `n/a`, is returned unchanged.
  func className(of label: String, in notation: DecimalNotation, location: @autoclosure () -> String) throws -> String {
    guard policy == nil, !label.isEmpty else { return "" }
    guard ClassName.isValid(label) else {
      // A list of labels is often too long for a class name, and gets a more helpful error.
      if label.contains("|") || LabelList.items(ofPythonList: label) != nil {
        throw DatasetError(location(), "the cell lists several labels. \(MultiLabel.advice)")
      }
      throw DatasetError(location(), expected: ClassName.requirement, found: quoted(label))
    }
    guard case .threshold(let threshold) = self, !ClassName.isMissing(label) else { return label }
    guard let number = notation.number(in: label) else {
      if DecimalNotation.isAmbiguous(label) {
        throw DatasetError(
          location(),
          """
          \(quoted(label)) may have decimals or thousands, and the column does not tell; write it as in `1200` or \
          `1.2`, or use the workbook itself
          """)
      }
      throw DatasetError(location(), expected: "a number, as `label_threshold` is set", found: quoted(label))
    }
    return "\(number < threshold ? "below" : "from") \(String(format: "%g", threshold))"
  }
}
