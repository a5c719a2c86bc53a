import Foundation

/// HTML or SVG source with all text already escaped, so that names from a user's file can't become markup. It is also
/// well-formed XML.
package struct Markup: Sendable, Equatable {
  package let source: String

  static let empty = Markup(source: "")

  package static func text(_ text: String) -> Markup {
    Markup(source: escape(text))
  }

  /// First UTF-8 bytes of all characters that `escape` replaces, null-terminated for `strcspn`.
  private static let bytesToEscape: [CChar] = {
    let unchanged = Array("\t\n".utf8)
    let controls: [UInt8] = (1...31).filter { !unchanged.contains($0) }
    return (controls + [0x7F, 0xC2, 0xEF] + Array("&<>\"'".utf8) + [0]).map(CChar.init(bitPattern:))
  }()

  /// Escapes markup characters and replaces characters that XML forbids.
  package static func escape(_ text: String) -> String {
    // This check is a fast path for embedded images, which are long texts without such characters.
    guard strcspn(text, bytesToEscape) < text.utf8.count else { return text }
    var escaped = String.UnicodeScalarView()
    for scalar in text.unicodeScalars {
      switch scalar {
      case "&": escaped.append(contentsOf: "&amp;".unicodeScalars)
      case "<": escaped.append(contentsOf: "&lt;".unicodeScalars)
      case ">": escaped.append(contentsOf: "&gt;".unicodeScalars)
      case "\"": escaped.append(contentsOf: "&quot;".unicodeScalars)
      case "'": escaped.append(contentsOf: "&#39;".unicodeScalars)
      case "\n", "\t": escaped.append(scalar)
      // Files from Windows end their lines with CR LF.
      case "\r": break
      case "\u{0}"..."\u{1F}", "\u{7F}"..."\u{9F}", "\u{FFFE}", "\u{FFFF}": escaped.append("\u{FFFD}")
      default: escaped.append(scalar)
      }
    }
    return String(escaped)
  }
}

/// Attributes in output order; values are escaped.
package typealias Attributes = KeyValuePairs<String, String>

package func element(
  _ name: String, _ attributes: Attributes = [:], @MarkupBuilder content: () -> Markup = { .empty }
) -> Markup {
  element(name, attributes: attributes.map { ($0.key, $0.value) }, content: content)
}

func element(
  _ name: String, attributes: [(String, String)], @MarkupBuilder content: () -> Markup = { .empty }
) -> Markup {
  var opening = "<" + name
  for (name, value) in attributes {
    opening += " " + name + "=\"" + Markup.escape(value) + "\""
  }
  let inner = content().source
  // HTML reads `<ul/>` as a start tag, so that only void elements and SVG shapes may have the short form.
  if inner.isEmpty && ["br", "meta", "circle", "image", "line", "path", "polygon", "rect"].contains(name) {
    return Markup(source: "\(opening)/>")
  }
  return Markup(source: opening + ">" + inner + "</" + name + ">")
}

/// An SVG shape with a tooltip.
func svgShape(
  _ name: String, _ numbers: KeyValuePairs<String, Double>, _ attributes: Attributes, title: String? = nil
) -> Markup {
  let numbers = numbers.map { ($0.key, NumberText.short($0.value)) }
  return element(name, attributes: numbers + attributes.map { ($0.key, $0.value) }) {
    if let title { element("title") { title } }
  }
}

/// Concatenates text, which is escaped, and markup, with conditions and loops.
@resultBuilder
package enum MarkupBuilder {
  package static func buildExpression(_ text: String) -> [String] {
    [Markup.escape(text)]
  }

  package static func buildExpression(_ markup: Markup) -> [String] {
    [markup.source]
  }

  package static func buildExpression(_ list: [Markup]) -> [String] {
    list.map(\.source)
  }

  package static func buildBlock(_ parts: [String]...) -> [String] {
    parts.flatMap { $0 }
  }

  package static func buildOptional(_ part: [String]?) -> [String] {
    part ?? []
  }

  package static func buildEither(first part: [String]) -> [String] {
    part
  }

  package static func buildEither(second part: [String]) -> [String] {
    part
  }

  package static func buildArray(_ parts: [[String]]) -> [String] {
    parts.flatMap { $0 }
  }

  package static func buildFinalResult(_ parts: [String]) -> Markup {
    Markup(source: parts.joined())
  }
}

package func group(@MarkupBuilder content: () -> Markup) -> Markup {
  content()
}

/// Writes a document as a self-contained HTML page without scripts, and numbers its figures and tables.
struct HTMLWriter {
  private var figureCount = 0
  private var tableCount = 0

  static func page(_ document: Document) -> String {
    var writer = HTMLWriter()
    let sections = document.sections.map { writer.write($0) }
    let body = element("body") {
      element("header") {
        element("p", ["class": "overline"]) { document.overline }
        element("h1") { document.title }
        if !document.lead.isEmpty { element("p", ["class": "lead"]) { document.lead } }
        if !document.subtitle.isEmpty { element("p", ["class": "subtitle"]) { document.subtitle } }
      }
      element("main") { sections }
    }
    let page = element("html", ["lang": "en", "xmlns": "http://www.w3.org/1999/xhtml"]) {
      element("head") {
        element("meta", ["charset": "utf-8"])
        element("meta", ["name": "viewport", "content": "width=device-width, initial-scale=1"])
        element("title") { document.title }
        // The style sheet is not escaped, since it contains no `<` or `&`.
        element("style") { Markup(source: StyleSheet.page) }
      }
      body
    }
    return "<!DOCTYPE html>\n" + page.source + "\n"
  }

  private mutating func write(_ section: Section) -> Markup {
    let blocks = section.blocks.filter { !$0.isEmpty }.map { write($0) }
    guard !blocks.isEmpty else { return .empty }
    switch section.style {
    case .finding: return element("section", ["id": section.id, "class": "finding"]) { blocks }
    case .plain, .warning:
      return element("section", ["id": section.id, "class": section.style.rawValue]) {
        element("h2") { section.title }
        blocks
      }
    case .collapsed, .expandedInPrint:
      return element("details", ["id": section.id, "class": "section \(section.style.rawValue)"]) {
        element("summary") { element("h2") { section.title } }
        blocks
      }
    }
  }

  private mutating func write(_ block: Block) -> Markup {
    switch block {
    case .heading(let title): return element("h3") { title }
    case .paragraph(let text): return element("p") { text.markup }
    case .note(let text): return element("p", ["class": "note"]) { text }
    case .list(let items):
      return element("ul") { items.map { item in element("li") { RichText(markingCodeIn: item).markup } } }
    case .table(let table): return write(table)
    case .figure(let figure): return write(figure)
    case .details(let summary, let blocks):
      let inner = blocks.filter { !$0.isEmpty }.map { write($0) }
      return element("details") {
        element("summary") { summary }
        inner
      }
    case .preformatted(let text): return element("pre", ["class": "file", "tabindex": "0"]) { text }
    }
  }

  private mutating func write(_ table: Table) -> Markup {
    tableCount += 1
    let number = tableCount
    var classes = "table"
    if table.isLong { classes += " long" }
    if table.columns.count > 6 { classes += " dense" }
    return group {
      // The container can take the focus, so that wide tables can be scrolled with the keyboard.
      element("div", ["class": classes, "tabindex": "0", "role": "region", "aria-label": "Table \(number)"]) {
        element("table") {
          element("caption") {
            element("b") { "Table \(number). " }
            table.caption.markup
          }
          element("thead") {
            element("tr") {
              for column in table.columns {
                cell("th", column, scope: "col") { column.title }
              }
            }
          }
          element("tbody") {
            for row in table.rows {
              element("tr") {
                for (index, (column, text)) in zip(table.columns, row).enumerated() {
                  cell(index == 0 ? "th" : "td", column, scope: index == 0 ? "row" : nil) { text.markup }
                }
              }
            }
          }
        }
      }
      if let text = table.explanationText { element("p", ["class": "note"]) { text } }
    }
  }

  private func cell(
    _ name: String, _ column: Table.Column, scope: String?, @MarkupBuilder content: () -> Markup
  ) -> Markup {
    var classes: [String] = []
    if column.isNumeric { classes.append("number") }
    if column.isHiddenOnPhones { classes.append("hidden-on-phones") }
    var attributes: [(String, String)] = []
    if let scope { attributes.append(("scope", scope)) }
    if !classes.isEmpty { attributes.append(("class", classes.joined(separator: " "))) }
    return element(name, attributes: attributes, content: content)
  }

  private mutating func write(_ figure: Figure) -> Markup {
    figureCount += 1
    let number = figureCount
    // Clicking a panel focuses it, and the style sheet enlarges the focused panel, so no script is needed.
    // `tabindex="-1"` makes the Tab key skip the panel.
    let panels = figure.panels.map { $0.svg($0.isZoomable ? [("tabindex", "-1")] : []) }
    let rows = figure.rowLength.map { length in
      stride(from: 0, to: panels.count, by: length).map { start in
        element("div", ["class": "row"]) { Array(panels[start...].prefix(length)) }
      }
    }
    return element("figure", ["id": figure.name]) {
      if !figure.legend.isEmpty {
        element("ul", ["class": "legend"]) {
          figure.legend.map { arm in element("li", ["class": "key"]) { RichText.arm(arm).markup } }
        }
      }
      element("div", ["class": "panels", "tabindex": "0", "role": "group", "aria-label": "Figure \(number)"]) {
        rows ?? panels
      }
      element("figcaption") {
        element("b") { "Figure \(number). " }
        figure.caption.markup
        element("span", ["class": "download"]) {
          " Data: "
          element("a", ["href": figure.data.dataURI, "download": "\(figure.name).csv"]) { "\(figure.name).csv" }
          "."
        }
      }
    }
  }
}
