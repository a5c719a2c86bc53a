/// A field that a document may have. Parsers accept the names, and `heatsweep reference` prints the texts, so that no
/// field can be without documentation.
package struct FieldDefinition: Sendable {
  package let name: String

  /// The meaning, the values and the default, in Markdown.
  package let text: String

  package init(_ name: String, _ text: String) {
    self.name = name
    self.text = text
  }
}

extension [FieldDefinition] {
  package var names: [String] { map(\.name) }
}
