import Documents

/// A list of warnings about arms. Identical warnings are merged into one line that names the affected arms.
struct ArmWarnings {
  private static let maxNamedArms = 3

  private var entries: [(text: String, arm: String?)] = []

  /// Adds a warning, unless `text` is `nil`.
  /// - Parameter arm: the arm whose name is shown before the text; `nil` to show the text alone.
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
