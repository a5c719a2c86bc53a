import Documents
import Search

extension Arm {
  /// Returns the values that `start_from` gives to a `Trial.round`; empty if all its values are sampled.
  func startingValues(ofRound round: Int) -> SettingValues {
    round < search.startFrom.count ? search.startFrom[round] : [:]
  }

  /// Reads the field `start_from`, and checks it against the arm's search space.
  /// - Parameter roundCount: the number of configurations that the search tries.
  mutating func readStartFrom(_ field: DocumentField, roundCount: Int) throws {
    let paths = Dictionary(search.space.dimensions.map { (title(ofSetting: $0.name), $0.name) }) { $1 }
    let configurations = try field.configurations().map { item, values in
      (item: item, values: SettingValues(values.map { (paths[$0] ?? $0, $1) }) { $1 })
    }
    guard configurations.count <= roundCount else {
      throw field.error(
        "has \(configurations.count) configurations, and the search tries only \(roundCount); raise `trials_per_arm`")
    }
    for (item, values) in configurations {
      for (name, value) in try item.entries(expected: "values") {
        try checkCanSample(value, of: paths[name.node.valueText] ?? name.node.valueText)
      }
      guard search.space.canSample(values) else {
        throw item.error("no trial of arm `\(name)` can have these values together; remove those that do not apply")
      }
    }
    search.startFrom = configurations.map(\.values)
  }

  private func checkCanSample(_ field: DocumentField, of setting: String) throws {
    let distributions = search.space.dimensions.filter { $0.name == setting }.map(\.distribution)
    guard !distributions.isEmpty else {
      let sampled = search.space.dimensions.map { "`\(title(ofSetting: $0.name))`" }.uniqued().list("and")
      throw field.error("arm `\(name)` samples only \(sampled); remove this value, or give its setting a distribution")
    }
    guard !search.space.canSample([setting: SettingValue(parsing: field.node.valueText)]) else { return }
    let allowed = distributions.flatMap { distribution in
      distribution.bounds.map { ["\(SettingValue.number($0.lowerBound)) to \(SettingValue.number($0.upperBound))"] }
        ?? distribution.choices.map(\.description)
    }
    throw field.error(expected: "a value that arm `\(name)` samples, \(allowed.uniqued().list("or"))")
  }
}

extension DocumentField {
  /// Reads the items of `start_from`, each with its values.
  func configurations() throws -> [(item: DocumentField, values: SettingValues)] {
    guard node.text != "none" else { return [] }
    return try items(expected: "configurations, such as `[{learning_rate: 0.003}]`").map { item in
      let entries = try item.entries(expected: "values, such as `{learning_rate: 0.003}`")
      return (item, entries.reduce(into: [:]) { $0[$1.name.node.valueText] = .init(parsing: $1.value.node.valueText) })
    }
  }
}

extension SettingValues {
  /// The values as an item of `start_from`, such as `{learning_rate: 0.003, optimizer: sgd}`.
  package var yamlText: String {
    let entries = sorted { $0.key < $1.key }.map { name, value in
      let text = value.description
      let isYAML = value.number != nil || ["{", "["].contains(text.prefix(1)) || Bool(text) != nil
      return "\(name): \(isYAML ? text : YAMLText.scalar(text))"
    }
    return "{\(entries.joined(separator: ", "))}"
  }
}
