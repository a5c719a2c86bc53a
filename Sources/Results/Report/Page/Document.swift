import Conclusions
import Documents
import Files
import Foundation
import Statistics
import Studies

/// A self-contained page.
struct Document {
  let title: String

  /// A sentence that continues the title; empty for none.
  var lead = ""

  let overline: String
  let subtitle: String
  let sections: [Section]

  /// Writes the figures into the folder `figures` of a directory, each as SVG and with its data as CSV.
  func writeFigures(to directory: URL) throws {
    try ConfinedDirectory(directory).check("figures")
    let folder = directory.appending(path: "figures")
    try folder.makeDirectory(depth: 1)
    let figures = sections.flatMap(\.blocks).compactMap { if case .figure(let figure) = $0 { figure } else { nil } }
    Self.removeFigures(in: folder, except: Set(figures.map(\.name)))
    for figure in figures {
      try folder.writeFile("\(figure.name).svg", text: figure.svgFile)
      try folder.writeFile("\(figure.name).csv", text: figure.data.csv)
    }
  }

  /// Removes the figures of earlier reports, which could be mistaken for current results. Only SVG files written by
  /// heatsweep that have a matching CSV file are removed, with that CSV file, so that the user's own files are kept.
  private static func removeFigures(in folder: URL, except current: Set<String>) {
    let files = (try? FileManager.default.contentsOfDirectory(atPath: folder.path)) ?? []
    let names = files.filter { $0.hasSuffix(".csv") }.map { String($0.dropLast(".csv".count)) }
    for name in names where !current.contains(name) {
      let drawing = folder.appending(path: "\(name).svg")
      guard let text = try? String(contentsOf: drawing, encoding: .utf8),
        text.prefix(while: { $0 != ">" }).hasSuffix(#"role="img" class="plot""#)
      else { continue }
      // Another process may be writing the report too.
      try? FileManager.default.removeItem(at: drawing)
      try? FileManager.default.removeItem(at: folder.appending(path: "\(name).csv"))
    }
  }
}

extension URL {
  /// Writes a text file into this directory, and returns its path.
  @discardableResult
  func writeFile(_ name: String, text: String) throws -> URL {
    let file = appending(path: name)
    try DurableFile.write(Data(text.utf8), to: file.path)
    return file
  }
}

/// A section of a page. Empty blocks are omitted, and so is a section whose blocks are all empty.
struct Section {
  enum Style: String {
    case plain
    case finding
    case warning

    /// The content is collapsed, and is printed only if it has been expanded.
    case collapsed

    /// The content is collapsed on screen and expanded in print.
    case expandedInPrint = "expanded-in-print"
  }

  /// The unique anchor in the page.
  let id: String

  let title: String
  var style = Style.plain
  let blocks: [Block]
}

enum Block {
  case heading(String)
  case paragraph(RichText)
  case note(String)
  case list([String])
  case table(Table)
  case figure(Figure)

  /// Collapsed content, without figures.
  case details(summary: String, [Block])

  /// Monospaced text with its line breaks.
  case preformatted(String)

  /// Whether the block would show nothing: an empty table or list, or collapsed content of such blocks.
  var isEmpty: Bool {
    switch self {
    case .list(let items): items.isEmpty
    case .table(let table): table.isEmpty
    case .details(_, let blocks): blocks.allSatisfy(\.isEmpty)
    default: false
    }
  }
}

struct RichText {
  let plain: String
  let markup: Markup
}

extension RichText: ExpressibleByStringInterpolation {
  init(_ text: String) {
    self.init(plain: text, markup: .text(text))
  }

  init(stringLiteral text: String) {
    self.init(text)
  }

  /// Creates a text in which spans between backticks are formatted as code, as they are marked in terminal messages.
  init(markingCodeIn text: String) {
    let parts = text.split(separator: "`", omittingEmptySubsequences: false).map(String.init)
    let marked = parts.enumerated().map { $0.isMultiple(of: 2) ? RichText($1) : .code($1) }
    self = parts.count.isMultiple(of: 2) ? RichText(text) : marked.reduce(RichText(""), +)
  }

  static func strong(_ text: String) -> RichText {
    RichText(plain: text, markup: element("strong") { text })
  }

  static func code(_ text: String) -> RichText {
    RichText(plain: text, markup: element("code") { text })
  }

  static func highlighted(_ text: String) -> RichText {
    RichText(plain: text, markup: element("mark", ["class": "highlighted"]) { text })
  }

  /// The text followed by a note in small print.
  func noting(_ note: String?) -> RichText {
    guard let note, !note.isEmpty else { return self }
    return self + RichText(plain: " \(note)", markup: element("span", ["class": "muted"]) { " \(note)" })
  }

  /// A value with its interval in small print: "71.2 %" and "68.0 % to 74.1 %".
  static func estimate(_ estimate: Estimate?, _ unit: MetricUnit) -> RichText {
    RichText(unit.text(estimate?.value)).noting(unit.text(estimate?.interval))
  }

  /// An arm's plot marker, its name in the study file and, in small print, its label.
  static func arm(_ arm: ArmAnalysis) -> RichText {
    let label = arm.legend.title
    let name = arm.name
    let markup = element("span", ["class": "key"]) {
      element("svg", ["width": "14", "height": "14", "viewBox": "0 0 14 14", "aria-hidden": "true"]) {
        arm.style.mark(x: 7, y: 7, radius: 4.5, title: label)
      }
      name
      if label != name, label != name.replacing("_", with: " ") { element("span", ["class": "muted"]) { " \(label)" } }
    }
    return RichText(plain: label == name ? name : "\(name) (\(label))", markup: markup)
  }

  /// Returns the word for a verdict, in color if it is "better" or "worse".
  static func verdict(_ verdict: Verdict) -> RichText {
    let text = verdict.word
    guard verdict == .better || verdict == .worse else { return RichText(text) }
    return RichText(plain: text, markup: element("strong", ["class": "outcome \(text)"]) { text })
  }

  static func + (first: RichText, second: RichText) -> RichText {
    RichText(plain: first.plain + second.plain, markup: Markup(source: first.markup.source + second.markup.source))
  }
}

/// A table with a caption. The first cell of each row is its header.
struct Table {
  struct Column {
    var title: String
    var isNumeric = false

    /// An explanation of the column, which is shown below the table.
    var explanation: String?

    var isHiddenOnPhones = false

    static func text(_ title: String, isHiddenOnPhones: Bool = false) -> Column {
      Column(title: title, isHiddenOnPhones: isHiddenOnPhones)
    }

    static func number(_ title: String, _ explanation: String? = nil, isHiddenOnPhones: Bool = false) -> Column {
      Column(title: title, isNumeric: true, explanation: explanation, isHiddenOnPhones: isHiddenOnPhones)
    }
  }

  var caption: RichText
  var columns: [Column]
  var rows: [[RichText]]

  /// Whether no cell besides the headers of the rows has a value.
  var isEmpty: Bool { rows.allSatisfy { $0.dropFirst().allSatisfy { ["", "–"].contains($0.plain) } } }

  /// Whether a page break may split the table.
  var isLong: Bool { rows.count > 12 }

  /// The explanations of all columns as one text, such as "CLES: common-language effect size."
  var explanationText: String? {
    let texts = columns.compactMap { column in column.explanation.map { "\(column.title): \($0)" } }
    return texts.isEmpty ? nil : texts.joined(separator: "; ") + "."
  }
}

struct Panel {
  let title: String

  /// A text alternative with the most important numbers.
  let description: String

  /// The natural size of the panel, in pixels.
  let width: Double

  let height: Double

  /// The SVG elements of the panel, including its title.
  let content: Markup

  /// Whether a click enlarges the panel to the whole window.
  var isZoomable = false

  func svg(_ attributes: [(String, String)] = []) -> Markup {
    // In print, the style sheet places five `column` panels or three `narrow` panels side by side, and a `wide` panel
    // on its own.
    let style =
      if width > 600 {
        "plot wide"
      } else if width < 200 {
        "plot column"
      } else if width < 300 {
        "plot narrow"
      } else {
        "plot"
      }
    let size = [
      ("viewBox", "0 0 \(NumberText.short(width)) \(NumberText.short(height))"),
      ("width", NumberText.short(width)), ("height", NumberText.short(height)), ("role", "img"),
      ("class", style),
    ]
    return element("svg", attributes: size + attributes) {
      element("title") { title }
      element("desc") { description }
      content
    }
  }
}

/// The data of a figure, for a CSV file.
package struct DataTable: Sendable {
  let columns: [String]
  let rows: [[String]]

  package init(columns: [String], rows: [[String]]) {
    self.columns = columns
    self.rows = rows
  }

  /// CSV with quotes as in RFC 4180 and line feeds as line ends.
  package var csv: String { ([columns] + rows).map(CSVWriter.line).joined() }

  var dataURI: String {
    let allowed = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789,.-_:;()/"
    return "data:text/csv;charset=utf-8,"
      + (csv.addingPercentEncoding(withAllowedCharacters: CharacterSet(charactersIn: allowed)) ?? "")
  }

  /// Shortest decimal that parses to the same number; empty for `nil`.
  static func number(_ value: Double?) -> String {
    value.map { "\($0)" } ?? ""
  }

  static func numbers(_ estimate: Estimate?) -> [String] {
    [estimate?.value, estimate?.interval?.lower, estimate?.interval?.upper].map(number)
  }
}
