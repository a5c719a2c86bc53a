import Documents

/// The rules for class names.
package enum ClassName {
  static let requirement = "a class name of 1 to 60 characters on one line"

  /// The numbers of classes that a dataset may have. ImageNet has 1000.
  package static let allowedCount = 2...1000

  /// The labels that stand for a missing value, in lower case.
  package static let missingValues: Set = ["", "#n/a", "<na>", "n/a", "na", "nan", "null"]

  package static func isValid(_ name: String) -> Bool {
    (1...60).contains(name.unicodeScalars.count)
      && name.unicodeScalars.allSatisfy { $0.properties.generalCategory != .control }
  }

  /// Returns a phrase such as ``class `a` `` or ``classes `a` and `b` ``.
  package static func phrase(_ names: [String]) -> String {
    "\(names.count == 1 ? "class" : "classes") \(names.map(quoted).list("and"))"
  }

  /// Returns the end of an error, with the line that leaves out some classes; empty if too few would remain.
  package static func advice(omitting omitted: [String], of classes: [String]) -> String {
    let others = classes.filter { !omitted.contains($0) }.map(YAMLText.scalar)
    guard allowedCount.contains(others.count) else { return "" }
    let pronoun = classes.count - others.count == 1 ? "it" : "them"
    return ". To leave \(pronoun) out, set `classes: [\(others.joined(separator: ", "))]` in `data`"
  }

  /// Returns the labels sorted numerically if all are integers, else as text.
  package static func sorted(_ labels: Set<String>) -> [String] {
    let numbered = labels.compactMap { label in Int(label).map { (number: $0, label: label) } }
    guard numbered.count == labels.count else { return alphabetical(labels) }
    return numbered.sorted { ($0.number, $0.label) < ($1.number, $1.label) }.map(\.label)
  }

  /// Sorts names as torchvision's `ImageFolder` does: by their bytes, also if they are numbers.
  package static func alphabetical(_ names: some Sequence<String>) -> [String] {
    names.sorted { $0.utf8.lexicographicallyPrecedes($1.utf8) }
  }
}
