import DatasetSources
import Datasets
import Documents
import Foundation
import Images
import Randomness
import StudyTestKit
import Testing

/// A table is read as its author sees it, or the message names the cause.
@Suite struct SavedTableTests {
  private static let words = [
    "ill", "Süd", "норма", "正常", "a, b", "a;b", "5\" ruler", "two\nlines", "0,5", "007", "<&>", "patient", "",
  ]

  private static let notes = [
    ["Ward 3 scans"], [], ["# Exported on Monday, 3 May"], ["Patient"], ["Ward", "3"], ["", ""],
    ["Files 0.png to 9.png"],
  ]

  private func text(of rows: [[String]], using random: inout RandomGenerator) -> Data {
    let delimiter = [",", ";", "\t"][random.uniform(below: 3)]
    let lineEnd = ["\n", "\r\n", "\r"][random.uniform(below: 3)]
    let quotesAll = random.uniform() < 0.3
    let width = random.uniform() < 0.5 ? rows.map(\.count).max() ?? 0 : 0
    let lines = rows.map { cells in
      (cells + repeatElement("", count: max(width - cells.count, 0))).map { cell in
        let needsQuotes = quotesAll || cell.contains { "\(delimiter)\"\n".contains($0) }
        return needsQuotes ? "\"\(cell.replacing("\"", with: "\"\""))\"" : cell
      }.joined(separator: delimiter)
    }
    let text = lines.joined(separator: lineEnd) + String(repeating: lineEnd, count: random.uniform(below: 3))
    let marked = "\u{FEFF}" + text
    return [
      Data(text.utf8), Data(marked.utf8), marked.utf16.map(\.littleEndian).withUnsafeBytes { Data($0) },
      marked.utf16.map(\.bigEndian).withUnsafeBytes { Data($0) },
    ][random.uniform(below: 4)]
  }

  /// Has shared and inline strings, and leaves out empty cells and rows. A cell such as ` t='b'>` is XML.
  private func workbook(of rows: [[String]], using random: inout RandomGenerator) -> Data {
    var strings: [String] = []
    let lines = rows.enumerated().map { line, cells in
      let texts = zip("ABCDEFGHIJ", cells).filter { !$1.isEmpty }.map { letter, cell in
        let text = "<t>\(cell.replacing("&", with: "&amp;").replacing("<", with: "&lt;"))</t>"
        let start = "<c r='\(letter)\(line + 1)'"
        if cell.hasPrefix(" t=") { return "\(start)\(cell)</c>" }
        guard random.uniform() < 0.5 else { return "\(start) t='inlineStr'><is>\(text)</is></c>" }
        strings.append("<si><r>\(text)</r><rPh><t>sound</t></rPh></si>")
        return "\(start) t='s'><v>\(strings.count - 1)</v></c>"
      }
      return texts.isEmpty ? "" : "<row r='\(line + 1)'>\(texts.joined())</row>"
    }
    let parts = [
      "workbook.xml":
        "<x:workbook xmlns:x='x' xmlns:r='r'><x:sheets><x:sheet name='A' r:id='1'/></x:sheets></x:workbook>",
      "_rels/workbook.xml.rels": """
      <Relationships><Relationship Id='1' Target='a.xml'/>\
      <Relationship Id='2' Type='x/sharedStrings' Target='/xl/b.xml'/></Relationships>
      """,
      "a.xml": "<worksheet><sheetData>\(lines.joined())</sheetData></worksheet>",
      "b.xml": "<sst>\(strings.joined())</sst>",
    ]
    return NumPyWriter.archive(of: parts.map { ("xl/\($0)", Data($1.utf8)) })
  }

  @Test(arguments: [false, true]) func `random tables are read back, in any form`(isWorkbook: Bool) throws {
    try inTemporaryDirectory { url in
      for seed in 0..<300 {
        var random = RandomGenerator(seed: UInt64(seed))
        let header = ["image", "label"] + (0..<random.uniform(below: 6)).map { "column \($0)" }
        let suffix = random.uniform() < 0.5 ? ".png" : ""
        let rows = (0..<6 + random.uniform(below: 130)).map { number in
          ["\(number)\(suffix)"] + header.dropFirst().map { _ in Self.words[random.uniform(below: Self.words.count)] }
        }
        let notes = (0..<random.uniform(below: 4)).map { _ in Self.notes[random.uniform(below: Self.notes.count)] }
        var saved = notes + [header] + rows
        saved.insert([[], header][random.uniform(below: 2)], at: saved.count - random.uniform(below: 5))
        let file = url.appending(path: "table")
        try (isWorkbook ? workbook(of: saved, using: &random) : text(of: saved, using: &random)).write(to: file)
        let table = try CSVTable.read(file.path)
        #expect(table.columns == header && table.rows.map(\.cells) == rows, "seed \(seed)")
        #expect(table.rows.first?.line == notes.count + 2, "seed \(seed)")
      }
    }
  }

  /// `scripts/golden/workbook.py` has written the file with openpyxl.
  @Test func `cells of a workbook are those that its author sees`() throws {
    let path = try Golden.url("workbook.xlsx").path
    let table = try CSVTable.read(path, sheet: "Visits")
    #expect(table.columns == ["image", "patient", "id", "date", "size", "ill"])
    #expect(
      table.rows.map(\.cells) == [
        ["1.png", "Müller", "00007", "2024-03-04", "1200", "TRUE"],
        ["2.png", "Müller", "00012", "1999-12-31 14:30:00", "0.3", "FALSE"],
        ["3.png", "", "123456", "08:15:00", "-1.5e-07", "#N/A"],
      ])
    #expect(table.rows[0].location == "\(path), sheet Visits line 4")
    let causes = [
      nil: "name one in `sheet`", "visits": "found \"Visits\", \"Sums\"", "Sums": "cell \"B2\", found a formula",
    ]
    for (sheet, cause) in causes {
      #expect { try CSVTable.read(path, sheet: sheet) } throws: { "\($0)".contains(cause) }
    }
  }

  @Test(
    arguments: [
      (["1,200", "0,5"], 1.2), (["1,200", "400.5"], 1200), (["1,200", "1,000,000"], 1200),
      (["1.200", "2.500,5"], 1200),
      (["1 200,5"], 1200.5), (["1'200"], 1200), (["1.200", "0.350"], 1.2), (["1.200", "1.350"], 1.2), (["0,200"], 0.2),
      (["-1,200.5"], -1200.5), (["1e3"], 1000), (["1,200", "400"], nil), (["1.200", "400"], nil),
      (["1,200", "0,5", "0.5"], nil), (["12,34,5"], nil), (["1,200", "1,570", "430", "800", "12,5"], nil),
    ] as [([String], Double?)])
  func `decimal mark is that of the column`(cells: [String], first: Double?) {
    #expect(DecimalNotation(of: cells).number(in: cells[0]) == first)
  }

  @Test func `numbers of a workbook have decimal points`() {
    #expect(DecimalNotation(of: ["1.125", "2"], isOfWorkbook: true).number(in: "1.125") == 1.125)
  }

  private func read(_ data: Data, encoding: String? = nil) throws -> [[String]] {
    var rows: [[String]] = []
    try inTemporaryDirectory { url in
      let file = url.appending(path: "table")
      try data.write(to: file)
      let table = try CSVTable.read(file.path, encoding: encoding)
      rows = [table.columns] + table.rows.map(\.cells)
    }
    return rows
  }

  @Test(
    arguments: [
      "ID,Diagnosis|1,control|2,patient|3,control", "0,healthy,,,|1,healthy,,,|2,ill,a,b,c|3,ill,a,b,c|4,ill,a,b,c",
    ])
  func `rows with data are no titles`(text: String) throws {
    #expect(
      try read(Data(text.replacing("|", with: "\n").utf8)).map { $0.joined(separator: ",") }.joined(separator: "|")
        == text)
  }

  @Test func `second row of a merged header is no image`() throws {
    let text = "image;label;Size, mm\nimage;label;left\n1.png;ill;0,5"
    #expect(try read(Data(text.utf8)) == [["image", "label", "Size, mm"], ["1.png", "ill", "0,5"]])
  }

  @Test func `escapes of a workbook are decoded`() throws {
    var random = RandomGenerator(seed: 1)
    let data = workbook(of: [["image", "patient_x000D_"], ["s_x005F_x1001_y1.png", "P_x0031_"]], using: &random)
    #expect(try read(data) == [["image", "patient"], ["s_x1001_y1.png", "P1"]])
  }

  @Test func `boolean cell without a value is empty`() throws {
    var random = RandomGenerator(seed: 1)
    let rows = ["<v>0</v>", "<v>1</v>", "", "<v/>"].map { ["1.png", " t='b'>\($0)"] }
    let table = try read(workbook(of: [["image", "label"]] + rows, using: &random))
    #expect(table.map { $0[1] } == ["label", "FALSE", "TRUE", "", ""])
  }

  @Test func `stated encoding loses no letter, and garbles no UTF-8`() throws {
    #expect(try read(Data("label\nPa".utf8), encoding: "cp1258") == [["label"], ["Pa"]])
    #expect { try read(Data("label\nнорма".utf8), encoding: "cp1251") } throws: { "\($0)".contains("found UTF-8") }
  }

  private func withTable(_ header: String, _ rows: (Int) -> [String], check: (ImageFolder) throws -> Void) throws {
    try ImageFolder.withNoise((0..<60).map { "images/\($0).png" }) { folder in
      try folder.write(
        "image,\(header)", (0..<60).flatMap { n in rows(n).map { "images/\(n).png,\($0)" } }, to: "t.csv")
      try check(folder)
    }
  }

  @Test func `ambiguous label names its cell`() throws {
    let rows = { (number: Int) -> [String] in [number < 30 ? "400" : "\"1,200\""] }
    try withTable("label", rows) { folder in
      let message = folder.message("table: t.csv\nlabel_threshold: 800")
      #expect(message?.hasPrefix("t.csv line 32: column `label`: `1,200` may have decimals or thousands") == true)
    }
  }

  @Test(arguments: ["label", "patient"]) func `error of a formula names its cell`(column: String) throws {
    let rows = { (number: Int) -> [String] in [number < 50 ? "\(number % 2),\(number % 2)" : "#REF!,1"] }
    try withTable(column == "label" ? "label,other" : "patient,label", rows) { folder in
      #expect(folder.message("table: t.csv")?.hasPrefix("t.csv line 52: column `\(column)`: expected a value") == true)
    }
  }

  @Test func `grade without images may be listed`() throws {
    let rows = { (number: Int) -> [String] in [["0", "1", "3"][number % 3]] }
    try withTable("label", rows) { folder in
      let format = try folder.prepare("table: t.csv\nclasses: [0, 1, 2, 3]\nordered: true").training.format
      #expect(format.classes == ["0", "1", "3"] && format.scale == ["0", "1", "2", "3"])
      for classes in ["[0, 1, 2, 3]", "[0, 1, 33]\nordered: true"] {
        #expect(folder.message("table: t.csv\nclasses: \(classes)")?.contains("no images of") == true)
      }
    }
  }

  @Test(arguments: ["test", "val"]) func `folds of a column do not train on rows for the test`(split: String) throws {
    let rows = { (number: Int) -> [String] in ["\(number % 2),\(number % 3),\(number < 48 ? "train" : split)"] }
    try withTable("label,fold,split", rows) { folder in
      let warnings = try folder.prepare("table: t.csv\nsplit: {folds: fold}").summary.warnings
      #expect(warnings.contains { $0.topic == .misreading } == (split == "test"))
    }
  }

  @Test(arguments: ["", "images: images/*\n"]) func `table of some images is a sample`(pattern: String) throws {
    let rows = { (number: Int) -> [String] in number < 20 ? ["\(number % 2)"] : [] }
    try withTable("label", rows) { folder in
      let prepared = try folder.prepare(pattern + "table: t.csv\npatients: none")
      #expect(prepared.hasWarning("no row in the table: 40") && !prepared.seriousWarnings.contains("left out"))
    }
  }
}
