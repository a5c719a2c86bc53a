/// A page of Markdown whose lines have at most 120 columns.
package struct MarkdownPage {
  private static let width = 120

  private var blocks: [String]

  package init(title: String) {
    blocks = ["# \(title)"]
  }

  package var text: String { blocks.joined(separator: "\n\n") }

  package mutating func addHeading(_ title: String) {
    blocks.append("## \(title)")
  }

  package mutating func addParagraph(_ text: String) {
    blocks.append(Self.wrapped(text, indentation: ""))
  }

  /// Adds a list with an item per name. A table would need lines as long as its texts.
  package mutating func addList(_ definitions: [FieldDefinition], heading: String? = nil) {
    if let heading { addHeading(heading) }
    let items = definitions.map { Self.wrapped("- `\($0.name)`: \($0.text)", indentation: "  ") }
    blocks.append(items.joined(separator: "\n"))
  }

  package mutating func addTable(header: [String], rows: [[String]]) {
    let lines = ([header] + rows).map { "| \($0.joined(separator: " | ")) |" }
    blocks.append(([lines[0], "|" + header.map { _ in "---|" }.joined()] + lines.dropFirst()).joined(separator: "\n"))
  }

  /// Adds text that is shown as it is, except that long lines are wrapped.
  package mutating func addCode(_ text: String) {
    let lines = text.split(separator: "\n", omittingEmptySubsequences: false).map { line in
      line.count <= Self.width ? String(line) : Self.wrapped(String(line), indentation: "  ")
    }
    blocks.append((["```text"] + lines + ["```"]).joined(separator: "\n"))
  }

  /// - Parameter indentation: the indentation of all lines except the first.
  private static func wrapped(_ text: String, indentation: String) -> String {
    text.wrapped(toWidth: width, indentation: indentation).joined(separator: "\n")
  }
}
