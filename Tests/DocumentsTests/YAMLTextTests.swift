import Documents
import Testing

@Suite struct YAMLTextTests {
  @Test(arguments: [
    "photos/cats", "Image Index", "/data/1", "Müller (2)", "", " a ", "a: b", "a #b", "[x,y]", "C:\\data", "say \"hi\"",
    "tab\t", "- a",
    "*a", "1,5", "null", "NULL", "~", "<<",
  ])
  func `text is read again as it was written`(text: String) throws {
    let document = "{value: \(YAMLText.scalar(text)), other: 1}"
    let fields = try DocumentField(document: document, file: "t.yaml", expected: "a mapping").fields(known: [
      "value", "other",
    ])
    #expect(fields["value"]?.node.text == text)
  }

  /// The fields and their order are those of PyYAML's `safe_load`, without those that are `None`.
  @Test(arguments: [
    ("{<<: *a, y: 5, w: 6}", "x 1, y 5, w 6"), ("{y: 5, <<: *a}", "x 1, y 5"), ("{<<: [*a, *b]}", "x 1, y 2, z 4"),
    ("{<<: [*b, *a]}", "y 3, z 4"), ("{<<: {<<: *a, x: 7}}", "x 7, y 2"), ("{<<: *a, x: ~}", "y 2"),
    ("{x: null, x: 2}", "x 2"),
    ("{'<<': 1, x: 'null', y: Null, null: 2}", "<< 1, x null, null 2"),
  ])
  func `merge keys and null work as in PyYAML`(mapping: String, expected: String) throws {
    let text = "a: &a {x: 1, y: 2}\nb: &b {x: null, y: 3, z: 4}\nc: \(mapping)"
    let root = try DocumentField(document: text, file: "t.yaml", expected: "a mapping")
    let entries = try root.fields(known: ["a", "b", "c"]).required("c").entries(expected: "fields")
    #expect(entries.map { "\($0.node.text ?? "") \($1.node.text ?? "")" }.joined(separator: ", ") == expected)
  }

  @Test func `only mappings can be merged`() {
    #expect { try DocumentField(document: "a: 1\n<<: base", file: "t.yaml", expected: "a mapping") } throws: {
      "\($0)".hasPrefix("t.yaml:2: expected a mapping after `<<`")
    }
  }

  @Test func `plain text has no quotation marks`() {
    #expect(YAMLText.scalar("Image Index") == "Image Index")
    #expect(YAMLText.scalar("a: b") == "\"a: b\"")
  }
}
