import Documents
import Foundation

/// The way in which labels become classes: the YAML keys `label_threshold`, `labels` and `single_label`.
package enum LabelRule: Codable, Sendable, Equatable {
  /// Every label is the name of a class.
  case name

  /// Numbers below the threshold form one class, and all other numbers the second.
  case threshold(Double)

  /// One-vs-rest: images that have this label form one class, and all other images the second.
  case single(String)

  /// Every label is a binary task, and all share one split. `DatasetSettings.label` selects one.
  case several(LabelPolicy)

  static let fields =
    [
      FieldDefinition(
        "label_threshold",
        """
        Divides labels that are numbers, such as probabilities, into two classes: `0.5` gives `below 0.5` and `from \
        0.5`.
        """),
      FieldDefinition(
        "labels",
        """
        For images with [several labels](several-labels.md): `all`, or some of them, such as `[Edema, Mass]`. Each \
        gets a binary experiment on the same split, with its own objects as masks.
        """),
      FieldDefinition(
        "single_label", "The earlier form of `labels`, for one label. The split is stratified by it alone."),
    ] + LabelPolicy.fields

  init(_ fields: DocumentFields) throws {
    if fields["labels"] == nil { try fields.reject(LabelPolicy.fields.names, "it needs `labels`") }
    if fields["labels"] != nil {
      try fields.reject(
        ["label_threshold", "single_label", "label_from_mask", "classes", "positive", "stamp", "counterexamples"],
        "`labels` gives each label two classes of its own")
      self = .several(try LabelPolicy(fields))
    } else if let threshold = try fields["label_threshold"]?.number(in: -1e30...1e30) {
      try fields["single_label"]?.reject("`label_threshold` already defines the classes")
      self = .threshold(threshold)
    } else {
      let label = try fields["single_label"]?.text(expected: ClassName.requirement, where: ClassName.isValid)
      self = label.map(LabelRule.single) ?? .name
    }
  }

  /// The policy of `several`; `nil` for other rules.
  package var policy: LabelPolicy? { if case .several(let policy) = self { policy } else { nil } }

  /// Whether an image may have several labels.
  var readsLists: Bool { singleLabel != nil || policy != nil }

  package var singleLabel: String? { if case .single(let label) = self { label } else { nil } }

  /// Checks that some image has the label that `single_label` selects. `location` is the dataset's path, for errors.
  func requireLabel(in entries: [ManifestEntry], location: String) throws {
    guard let singleLabel, !entries.contains(where: { $0.label == singleLabel }) else { return }
    let labels = Set(entries.flatMap { LabelList().labels(in: $0.rawLabel ?? "") }).sorted()
    let known = labels.isEmpty ? "" : "; the table has \(labels.quotedList())"
    throw DatasetError(location, "`single_label`: no image has the label \(quoted(singleLabel))\(known)")
  }

  /// Returns the class of an image. An empty label, or one for a missing value such as `n/a`, is returned unchanged.
  /// - Parameter labels: the image's own label, which may be empty, followed by those in its other rows.
  func className(labels: [String], location: @autoclosure () -> String) throws -> String {
    guard policy == nil else { return "" }
    if let singleLabel {
      let hasLabel = labels.contains { LabelList().labels(in: $0).contains(singleLabel) }
      return MultiLabel.classes(of: singleLabel)[hasLabel ? 1 : 0]
    }
    guard let label = labels.first, !label.isEmpty else { return "" }
    guard ClassName.isValid(label) else {
      // A list of labels is often too long for a class name, and gets a more helpful error.
      if label.contains("|") || LabelList.items(ofPythonList: label) != nil {
        throw DatasetError(location(), "the cell lists several labels. \(MultiLabel.advice)")
      }
      throw DatasetError(location(), expected: ClassName.requirement, found: quoted(label))
    }
    let isMissing = ClassName.missingValues.contains(label.lowercased())
    guard case .threshold(let threshold) = self, !isMissing else { return label }
    guard let number = decimalNumber(label) else {
      throw DatasetError(location(), expected: "a number, as `label_threshold` is set", found: quoted(label))
    }
    return "\(number < threshold ? "below" : "from") \(String(format: "%g", threshold))"
  }
}
