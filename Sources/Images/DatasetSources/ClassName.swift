import Documents

/// The rules for class names.
package enum ClassName {
  private static let maxLength = 60
  static let requirement = "a class name of 1 to \(maxLength) characters on one line"

  /// The valid range of the number of classes. ImageNet has 1000.
  package static let allowedCount = 2...1000
  static let countRequirement = "\(allowedCount.lowerBound) to \(allowedCount.upperBound) classes"

  /// The labels that stand for a missing value, in lower case.
  package static let missingValues: Set = ["", "#n/a", "<na>", "n/a", "na", "nan", "null"]

  package static func isValid(_ name: String) -> Bool {
    (1...maxLength).contains(name.unicodeScalars.count)
      && name.unicodeScalars.allSatisfy { $0.properties.generalCategory != .control }
  }

  /// Returns a phrase such as ``class `a` `` or ``classes `a` and `b` ``.
  package static func phrase(_ names: [String]) -> String {
    "\(names.count == 1 ? "class" : "classes") \(names.map(quoted).list("and"))"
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

  /// Returns the index of the positive class in a binary task: that of `positive` if it is set, else of the name that
  /// more clearly denotes a positive result, else 1.
  package static func positiveClass(among names: [String], named positive: String? = nil) -> Int {
    guard names.count == 2 else { return 1 }
    if let positive { return names[0] == positive ? 0 : 1 }
    return positivity(of: names[0]) > positivity(of: names[1]) ? 0 : 1
  }

  /// How clearly a name denotes a positive result, such as a disease.
  private enum Positivity: Comparable {
    /// `normal`, `no_tumor` or `tumor_free`.
    case negative

    /// `non_small_cell_carcinoma` or `non_brain_tumor`, in which `non` may negate only the next word.
    case ambiguous

    case positive
  }

  private static func positivity(of name: String) -> Positivity {
    // Capitals separate the words of `CancerFree`, but not those of `AbNormal`.
    let splitAtCapitals = name.replacing(/\p{L}(?=\p{Lu}\p{Ll})/) { "\($0.output) " }
    let split = positivity(ofWordsIn: splitAtCapitals)
    // A stem that only a capital sets apart is weaker evidence, as in `UnInfected` and `NormalCases`.
    guard let whole = positivity(ofWordsIn: name) else { return min(split ?? .negative, .ambiguous) }
    return split ?? whole
  }

  /// - Returns: `nil` if no word begins with one of `positiveStems`.
  private static func positivity(ofWordsIn name: String) -> Positivity? {
    // Numbers are skipped, as in `covid_19_negative`.
    let words = name.lowercased().split { !$0.isLetter && !$0.isNumber }.filter { !$0.allSatisfy(\.isNumber) }
    guard let index = words.lastIndex(where: { positiveStems.contains(where: $0.hasPrefix) }) else { return nil }
    // A trailing negation must be the very next word: `cancer_triple_negative` is a cancer.
    let nextWord = words.dropFirst(index + 1).first ?? ""
    let isNegated = words[..<index].last == "non" || trailingNegations.contains(nextWord)
    if isNegated || !negations.isDisjoint(with: words) { return .negative }
    return words.contains("non") ? .ambiguous : .positive
  }

  private static let negations: Set<Substring> = ["no", "not", "without"]
  private static let trailingNegations: Set<Substring> = ["absent", "free", "neg", "negative"]

  /// The beginnings of English words for a positive result. `fractur` matches `fracture` and `fractured`.
  private static let positiveStems = [
    "abnormal", "affected", "bad", "broken", "cancer", "carcinoma", "case", "covid", "crack", "damage", "defect",
    "disease", "fail", "fake", "fault", "fractur", "ill", "infect", "lesion", "malignan", "melanoma", "patholog",
    "pneumonia", "positive", "sick", "tumor", "tumour", "yes",
  ]
}
