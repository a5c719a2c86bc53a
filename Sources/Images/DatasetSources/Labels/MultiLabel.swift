import Documents

/// The conventions of datasets that give an image several labels. Each label is a binary task of its own.
package enum MultiLabel {
  /// The number of patients with a label, and of those without it, that its experiment needs.
  package static let minPatientCount = 10

  static let advice = "To train a binary classifier for each label, set `labels: all`"

  /// Whether a label says more than that the image has no other.
  package static func isFinding(label: String) -> Bool {
    !["nofinding", "nofindings", "none", "normal", "healthy", "negative"].contains(lettersAndDigits(of: label))
  }

  static func isFinding(column: String) -> Bool {
    // A longer name, such as `Age-related macular degeneration`, has a word like `age` by chance.
    let isOwnMeaning = ColumnMeaning(name: column) == .unknown || column.split { !$0.isLetter }.count > 3
    return isFinding(label: column) && isOwnMeaning && !ColumnMeaning.namesSplits(column)
  }

  /// Returns a text that is the same for `Pleural Effusion` and `pleural_effusion`, but not for `ER+` and `ER-`.
  static func spellingKey(_ label: String) -> String {
    label.lowercased().replacing("_", with: " ")
  }

  /// Returns the label that a name stands for; `nil` if there is none.
  static func label(spelled name: String, among labels: [String]) -> String? {
    labels.contains(name) ? name : labels.first { $0.count > 1 && spellingKey($0) == spellingKey(name) }
  }

  /// Returns the two classes of a label, the positive one last.
  package static func classes(of label: String) -> [String] {
    ["no \(label)", label]
  }
}

extension DatasetError {
  /// Whether the error advises the field `labels`, since the images seem to have several.
  package var suggestsLabels: Bool { problem.contains("`labels: ") }
}
