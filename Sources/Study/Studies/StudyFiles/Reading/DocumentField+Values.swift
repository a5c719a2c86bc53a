import Documents
import Search

extension [DocumentField] {
  /// Throws if the list contains a value twice, even in different spellings such as `0.1` and `1e-1`.
  func checkValuesAreDistinct() throws {
    var earlierTexts: [SettingValue: String] = [:]
    for item in self {
      let text = item.node.valueText
      guard let earlier = earlierTexts.updateValue(text, forKey: SettingValue(parsing: text)) else { continue }
      let spelling = text == earlier ? "" : ", which equals \(DocumentField.quoted(earlier))"
      throw item.error("duplicate value \(DocumentField.quoted(text))\(spelling); remove it")
    }
  }

  /// Reads items that name distinct cases of an enumeration.
  func distinctChoices<Choice: RawRepresentable<String> & CaseIterable>(called noun: String) throws -> [Choice] {
    if let item = try firstDuplicate(by: { try $0.choice(Choice.self).rawValue }) {
      throw item.error("duplicate \(noun) `\(item.node.valueText)`")
    }
    return try map { try $0.choice(Choice.self) }
  }
}

extension YAMLNode {
  /// The text of a scalar without quotes, or a list or mapping on one line.
  var valueText: String { text ?? flowText }

  /// The value of an entry of a mapping; `nil` if there is none.
  subscript(entry name: String) -> YAMLNode? {
    fields?.first { $0.name.text == name }?.value
  }
}
