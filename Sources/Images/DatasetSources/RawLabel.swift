import Documents

/// A distinct value in the label column of a table, and how it is interpreted.
package struct RawLabel: Codable, Sendable, Equatable {
  package enum Outcome: Codable, Sendable, Hashable, Comparable {
    case className(String)

    /// The label stands for a missing value.
    case missing

    /// The study file's `classes` does not list the label, so its images are left out.
    case unlisted
  }

  /// Labels that often mean that the class is not known, in lower case.
  private static let placeholderLabels: Set = [
    "-", "?", "-1", "-1.0", "-9", "-99", "-999", "9", "99", "999", "equivocal", "indeterminate", "missing",
    "not available",
    "not reported", "tbd", "todo", "unclear", "uncertain", "undefined", "unk", "unknown", "unlabeled", "unsure",
  ]

  package let text: String

  /// The number of images or volumes with this label.
  package let count: Int

  package let outcome: Outcome

  /// Counts the values in the label column.
  /// - Parameter missing: the labels that stand for missing values.
  static func all(in entries: [ManifestEntry], missing: Set<String>, classes: [String]?) -> [RawLabel] {
    let entriesByText = Dictionary(grouping: entries, by: \.rawLabel)
    return ClassName.sorted(Set(entriesByText.keys.compactMap(\.self))).flatMap { text in
      let groups = Dictionary(grouping: entriesByText[text, default: []]) { entry -> Outcome in
        if missing.contains(entry.label) { return .missing }
        return classes?.contains(entry.label) == false ? .unlisted : .className(entry.label)
      }
      return groups.sorted { $0.key < $1.key }.map { RawLabel(text: text, count: $1.count, outcome: $0) }
    }
  }

  /// Returns a warning if empty labels stand beside 0 and 1, with the setting that changes their meaning.
  package static func emptyLabelWarning(among labels: [RawLabel]) -> String? {
    let classes = labels.filter { $0.outcome == .className($0.text) }.map(\.text)
    let missing = labels.filter { $0.outcome == .missing }.map(\.text)
    guard missing.contains(""), classes.allSatisfy({ [0, 1].contains(decimalNumber($0)) }),
      classes.contains(where: { decimalNumber($0) == 1 })
    else { return nil }
    return """
      Empty labels are left out. In datasets such as CheXpert, they commonly mean that the finding is absent. To \
      count them as negative, name the column in `labels` instead of `columns`.
      """
  }

  /// Returns a doubt if a class has a name such as -1 or `unknown`, with the settings that settle it.
  package static func placeholderDoubt(among classes: [String]) -> String? {
    // A number that continues a sequence, such as 9 after 8, is an ordinary class.
    let placeholders = classes.filter { placeholderLabels.contains($0.lowercased()) }.filter { label in
      guard let number = Int(label) else { return true }
      return !classes.contains("\(number - 1)")
    }
    let others = classes.filter { !placeholders.contains($0) }
    guard let first = placeholders.first, others.count > 1 else { return nil }
    return """
      The label \(quoted(first)) commonly means that the class is not known. To leave it out, set \
      \(ClassName.yamlLine(others)) in `data`. If it is a class, list it there too.
      """
  }
}
