import Documents

/// A list of warnings that merges equal ones, and names the arms to which each applies.
struct ArmWarnings {
  private static let maxNamedArms = 3

  private var entries: [(text: String, arm: String?)] = []

  /// Adds a warning, unless it is `nil`.
  /// - Parameter arm: the arm whose name is put before the text; `nil` if the text itself says what it is about.
  mutating func add(_ text: String?, about arm: Arm? = nil) {
    if let text { entries.append((text, arm?.name)) }
  }

  var lines: [String] {
    entries.map(\.text).uniqued().map { text in
      let arms = entries.filter { $0.text == text }.compactMap(\.arm).uniqued()
      guard !arms.isEmpty else { return text }
      return "\(arms.count == 1 ? "arm" : "arms") \(arms.shortList(maxCount: Self.maxNamedArms)): \(text)"
    }
  }
}
