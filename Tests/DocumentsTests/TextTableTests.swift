import Documents
import Testing

@Suite struct TextTableTests {
  @Test func `text is left-aligned, numbers are right-aligned, and empty columns are omitted`() {
    let table = TextTable([["layer", "", "parameters"], ["conv1", "", "160"], ["a", "", ""]])
    #expect(table.lines == ["layer  parameters", "conv1         160", "a"])
  }

  @Test func `all columns can be text`() {
    #expect(TextTable([["a", "b"], ["long", "text"]], textColumns: .max).description == "a     b\nlong  text")
  }

  @Test func `no rows give no lines`() {
    #expect(TextTable([]).lines.isEmpty)
  }
}
