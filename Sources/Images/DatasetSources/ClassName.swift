import Documents
import Processes

package enum ClassName {
  private static let maxLength = InputLimit.className.value
  static let requirement = "a class name of 1 to \(maxLength) characters on one line"

  /// The valid range of the number of classes. ImageNet has 1000.
  package static let allowedCount = 2...InputLimit.classes.value
  static let countRequirement = "\(allowedCount.lowerBound) to \(allowedCount.upperBound) classes"

  /// The labels that stand for a missing value, in lower case.
  package static let missingValues: Set = ["", "#n/a", "<na>", "n/a", "na", "nan", "null"]

  /// Returns whether a label stands for a missing value, such as `n/a`.
  package static func isMissing(_ label: String) -> Bool {
    missingValues.contains(label.lowercased())
  }

  package static func isValid(_ name: String) -> Bool {
    (1...maxLength).contains(name.unicodeScalars.count)
      && name.unicodeScalars.allSatisfy { $0.properties.generalCategory != .control }
  }

  /// Returns a phrase such as ``class `a` `` or ``classes `a` and `b` ``.
  package static func phrase(_ names: [String]) -> String {
    "\(names.count == 1 ? "class" : "classes") \(names.map(quoted).shortList())"
  }

  /// Returns a period and a sentence on how to omit some classes, to end an error; empty if too few would remain.
  package static func advice(omitting omitted: [String], of classes: [String]) -> String {
    let others = classes.filter { !omitted.contains($0) }
    guard allowedCount.contains(others.count) else { return "" }
    let pronoun = classes.count - others.count == 1 ? "it" : "them"
    return ". To leave \(pronoun) out, set \(yamlLine(others)) in `data`"
  }

  /// Returns the line of a study file that selects some classes, for messages.
  static func yamlLine(_ classes: some Sequence<String>) -> String {
    "`classes: [\(classes.map(YAMLText.scalar).joined(separator: ", "))]`"
  }

  /// Returns the labels sorted numerically if all are integers, else as text.
  package static func sorted(_ labels: Set<String>) -> [String] {
    let numbered = labels.compactMap { label in Int(label).map { (number: $0, label: label) } }
    guard numbered.count == labels.count else { return sortedByBytes(labels) }
    return numbered.sorted { ($0.number, $0.label) < ($1.number, $1.label) }.map(\.label)
  }

  /// Sorts names as torchvision's `ImageFolder` does: by their bytes, also if they are numbers.
  package static func sortedByBytes(_ names: some Sequence<String>) -> [String] {
    names.sorted { $0.utf8.lexicographicallyPrecedes($1.utf8) }
  }

  /// The names that say no beside any other name.
  private static let negatives: Set = ["absent", "false", "healthy", "neg", "negative", "no", "none", "normal"]

  /// The names that say no only beside a certain yes.
  private static let answers = ["0": "1", "-1": "1", "n": "y", "benign": "malignant", "empty": "marked"]

  /// Returns the index of the yes of two classes that are plainly no and yes, such as `0` and `1`, `normal` and
  /// `pneumonia`, or `no_tumor` and `tumor`; `nil` for any others.
  package static func positiveClass(among names: [String]) -> Int? {
    guard names.count == 2 else { return nil }
    let plain = names.map { Int($0) == nil ? $0.lowercased().filter { $0.isLetter || $0.isNumber } : $0 }
    let byWord = [0, 1].filter { negatives.contains(plain[1 - $0]) || answers[plain[1 - $0]] == plain[$0] }
    let byNegation = [0, 1].filter { yes in
      // Other negations may name the ill class, as in `non_benign` or `unstable`.
      ["no\(plain[yes])", "\(plain[yes])free", "\(plain[yes])negative"].contains(plain[1 - yes])
    }
    let found = byWord.isEmpty ? byNegation : byWord
    return found.count == 1 ? found[0] : nil
  }
}
