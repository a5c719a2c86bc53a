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
  private func workbook(
    of rows: [[String]], formats: [String] = [], book: String = "", using random: inout RandomGenerator
  ) -> Data {
    let codes = formats.enumerated().map { "<numFmt numFmtId='\(164 + $0)' formatCode='\($1)'/>" }
    let styles = ["<xf/>"] + formats.indices.map { "<xf numFmtId='\(164 + $0)'/>" }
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
        "<x:workbook xmlns:x='x' xmlns:r='r'><x:sheets><x:sheet name='A' r:id='1'/></x:sheets>\(book)</x:workbook>",
      "_rels/workbook.xml.rels": """
      <Relationships><Relationship Id='1' Target='a.xml'/><Relationship Id='3' Type='x/styles' Target='c.xml'/>\
      <Relationship Id='2' Type='x/sharedStrings' Target='/xl/b.xml'/></Relationships>
      """,
      "a.xml": "<worksheet><sheetData>\(lines.joined())</sheetData></worksheet>",
      "b.xml": "<sst>\(strings.joined())</sst>",
      "c.xml": "<styleSheet><numFmts>\(codes.joined())</numFmts><cellXfs>\(styles.joined())</cellXfs></styleSheet>",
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

  /// XlsxWriter stores 0 for a formula, and asks for a calculation.
  @Test(
    arguments: [
      (" t='str'><f>A1</f>", false, nil), (" t='e'><f>A1</f><v/>", false, nil), (" t='s'><f>A1</f>", false, nil),
      (" t='inlineStr'><f>A1</f>", false, nil), (" t='n'><f>A1</f><v>0</v>", true, nil),
      (" t='str'><f>A1</f><v/>", false, ""), (" t='n'><f>A1</f><v>0</v>", false, "0"),
      (" t='n'><f>A1</f><v>3</v>", true, "3"),
    ] as [(String, Bool, String?)])
  func `formula needs a result, whatever its type`(cell: String, asksForCalculation: Bool, result: String?) throws {
    var random = RandomGenerator(seed: 1)
    let book = asksForCalculation ? "<x:calcPr fullCalcOnLoad='1'/>" : ""
    let data = workbook(of: [["image", "label"], ["1.png", cell]], book: book, using: &random)
    if let result {
      #expect(try read(data)[1][1] == result)
    } else {
      #expect { try read(data) } throws: { "\($0)".contains("\"B2\", found a formula that was never calculated") }
    }
  }

  @Test(arguments: [
    ("\"IMG_\"0000", "7", "IMG_0007", "7"), ("000\\-00", "1234", "012-34", "1234"), ("\"P\"General", "12", "P12", "12"),
    ("0.00", "1.1", "1.10", "1.1"), ("0\".png\"", "123", "123.png", "123"), ("#,##0", "1200", "1200", "1200"),
    ("0_);[Red]\\(0\\)", "7", "7", "7"), ("0_ ", "7", "7", "7"), ("00", "2.5", "2.5", "2.5"),
    ("0%", "0.5", "0.5", "0.5"),
  ])
  func `number format changes a name, but no value`(code: String, stored: String, name: String, value: String) throws {
    try ImageFolder.withNoise([]) { folder in
      var random = RandomGenerator(seed: 1)
      let rows = [["image"], [" t='n' s='1'><v>\(stored)</v>"]]
      try folder.write(workbook(of: rows, formats: [code], using: &random), to: "t.xlsx")
      let row = try CSVTable.read(folder.url.appending(path: "t.xlsx").path).rows[0]
      #expect(row.name(at: 0) == name && row.cells == [value])
    }
  }

  @Test(arguments: ["", "images: '{id}.png'\ncolumns: {id: image}"])
  func `files and patients are named as a workbook shows them`(pattern: String) throws {
    try ImageFolder.withNoise((0..<20).map { "IMG_\($0).png" }) { folder in
      var random = RandomGenerator(seed: 1)
      let cell = { (number: Int, style: Int) in " t='n' s='\(style)'><v>\(number)</v>" }
      let rows =
        [["image", "patient", "label"]] + (0..<20).map { [cell($0, 1), cell($0 / 2, 2 + $0 % 2), cell($0 % 2, 2)] }
      try folder.write(workbook(of: rows, formats: ["\"IMG_\"0", "\"A\"0", "\"B\"0"], using: &random), to: "t.xlsx")
      let dataset = try folder.prepare("table: t.xlsx\n\(pattern)")
      #expect(dataset.account.size == "20 images of 20 patients" && dataset.labels["IMG_3.png"] == "1")
      try folder.write(workbook(of: rows, formats: ["yyyymmdd"], using: &random), to: "t.xlsx")
      #expect(folder.message("table: t.xlsx\n\(pattern)")?.contains("The cell has a number format") == true)
    }
  }

  /// The bytes are those of Python's `str.encode`.
  @Test(
    arguments: [
      ("shift_jis", "表\\~", [0x95, 0x5C, 0x5C, 0x7E]), ("SJIS", "〜\\", [0x81, 0x60, 0x5C]), ("latin-1", "é", [0xE9]),
      ("utf-8-sig", "é", [0xC3, 0xA9]), ("mac_roman", "é", [0x8E]), ("euc_kr", "가", [0xB0, 0xA1]),
      ("johab", "\\", [0x5C]), ("koi8_r", "я", [0xD1]), ("iso8859_15", "€", [0xA4]), ("1252", "€", [0x80]),
    ] as [(String, String, [UInt8])])
  func `encodings have the names and the letters of pandas`(encoding: String, text: String, bytes: [UInt8]) throws {
    #expect(try read(Data("label\n".utf8) + bytes, encoding: encoding) == [["label"], [text]])
  }

  @Test func `row with an empty path is left out`() throws {
    try ImageFolder.withNoise((0..<20).map { "\($0).png" }) { folder in
      try folder.write("image,label", [",1"] + (0..<20).map { "\($0).png,\($0 % 2)" }, to: "t.csv")
      let omissions = try folder.prepare("table: t.csv").account.omissions
      #expect(
        omissions == ["Left out 1 of 21 rows of the table, whose images are absent, such as the empty cell in line 2."])
    }
  }

  @Test(arguments: ["", "images: img/*", "images: '{folder}/{id}.png'\ncolumns: {id: image}"])
  func `capitals are ignored, unless a file or a row has them exactly`(pattern: String) throws {
    try ImageFolder.withNoise((0..<20).map { "img/Scan-\($0).png" } + ["img/a.png", "img/b.png", "img/B.png"]) {
      folder in
      let rows = (0..<20).map { "IMG/SCAN-\($0).png,\($0 % 2)" } + ["img/A.png,0", "img/a.png,1", "img/b.png,1"]
      try folder.write("image,label", rows, to: "t.csv")
      try folder.write("scan-0\nscan-1\nb", to: "test.txt")
      let dataset = try folder.prepare("table: t.csv\nsplit: {test: test.txt}\n\(pattern)")
      let labels = Dictionary(uniqueKeysWithValues: dataset.labels.map { (String($0.trimmingPrefix("img/")), $1) })
      #expect(labels.count == 22 && labels["Scan-3.png"] == "1" && labels["a.png"] == "1" && labels["B.png"] == nil)
      #expect(dataset.names[.test]?.count == 3)
    }
  }

  @Test(arguments: [
    ("", "FILE LABEL", "columns: {image: 1, label: 2}"), ("image label\n", "FILE LABEL", ""),
    ("", "P7 \"FILE\" LABEL site", "columns: {image: 2, label: 3}"),
  ])
  func `names in a list with spaces may have spaces`(header: String, line: String, columns: String) throws {
    let paths = (0..<20).map { $0 % 3 == 0 ? "my scan (\($0)).png" : "\($0).png" }
    try ImageFolder.withNoise(paths) { folder in
      let lines = paths.indices.map { line.replacing("FILE", with: paths[$0]).replacing("LABEL", with: "\($0 % 2)") }
      try folder.write(header + lines.joined(separator: "\n"), to: "t.txt")
      let labels = try folder.prepare("table: t.txt\n\(columns)").labels
      #expect(labels == Dictionary(uniqueKeysWithValues: paths.indices.map { (paths[$0], "\($0 % 2)") }))
    }
  }

  @Test(arguments: [".png", ""]) func `irregular line of a list with spaces is named`(suffix: String) throws {
    try ImageFolder.withNoise(["0.png"]) { folder in
      try folder.write((0..<20).map { "\($0 == 7 ? "case " : "P")\($0) \($0)\(suffix) ill\n" }.joined(), to: "t.txt")
      #expect(
        folder.message("table: t.txt\ncolumns: {patient: 1, image: 2, label: 3}")
          == "t.txt line 8: expected 3 cells, as in line 1, found 4; write a cell that is empty or has spaces in "
          + "quotation marks")
    }
  }

  @Test(arguments: ["PN N.png ill siteA", "N.png 0 12 40", "N\t1", "0,N.png,ill"])
  func `list of a split may have further columns`(line: String) throws {
    let rows = { (number: Int) -> [String] in ["\(number % 2)"] }
    try withTable("label", rows) { folder in
      try folder.write((50..<60).map { line.replacing("N", with: "\($0)") + "\n" }.joined(), to: "test.txt")
      let names = try folder.prepare("table: t.csv\nsplit: {test: test.txt}").names[.test]
      #expect(names == (50..<60).map { "images/\($0).png" })
    }
  }

  @Test func `list of a split takes no label for a name, and its names may be quoted`() throws {
    try ImageFolder.withNoise((0..<20).map { "\($0).png" } + ["my scan.png"]) { folder in
      try folder.write("image,label", (0..<20).map { "\($0).png,\($0 % 2)" } + ["my scan.png,1"], to: "t.csv")
      try folder.write((0..<10).map { "other_\($0).png \($0 % 2)\n" }.joined(), to: "test.txt")
      #expect(folder.message("table: t.csv\nsplit: {test: test.txt}")?.contains("found `other_0.png`") == true)
      try folder.write((0..<10).map { "other_\($0) \($0 % 2)\n" }.joined(), to: "test.txt")
      #expect(folder.message("table: t.csv\nsplit: {test: test.txt}")?.contains("found `other_0") == true)
      try folder.write("P1 \"my scan.png\" 1\nP2 4.png 0\n", to: "test.txt")
      let names = try folder.prepare("table: t.csv\nsplit: {test: test.txt}").names[.test]
      #expect(names?.sorted() == ["4.png", "my scan.png"])
    }
  }

  @Test(arguments: [
    ("N", " LABEL masks/N.png site"), ("scan (N).png", " LABEL"), ("benign case (N).png", " LABEL"),
  ])
  func `lines with equally many words keep their columns`(name: String, rest: String) throws {
    let paths = (0..<20).map { name.replacing(".png", with: "").replacing("N", with: "\($0)") + ".png" }
    try ImageFolder.withNoise(paths) { folder in
      let lines = (0..<20).map { (name + rest).replacing("N", with: "\($0)").replacing("LABEL", with: "\($0 % 2)") }
      try folder.write(lines.joined(separator: "\n"), to: "t.txt")
      let labels = try folder.prepare("table: t.txt\ncolumns: {image: 1, label: 2}").labels
      #expect(labels.values.count { $0 == "1" } == 10)
    }
  }

  @Test(arguments: [(["\"P\"000"], true), (["\"P\"000", "0_ "], true), (["0.00"], false)])
  func `patient is refused if a number format renames only some rows`(formats: [String], isRefused: Bool) throws {
    try ImageFolder.withNoise((0..<40).map { "\($0).png" }) { folder in
      var random = RandomGenerator(seed: 1)
      let rows = (0..<40).map { ["\($0).png", " t='n' s='\(1 + $0 / 20)'><v>\($0 % 20)</v>", "\($0 % 2)"] }
      let data = workbook(of: [["image", "patient", "label"]] + rows, formats: formats, using: &random)
      try folder.write(data, to: "t.xlsx")
      if isRefused {
        #expect(folder.message("table: t.xlsx")?.contains("`0` is shown as `P000`") == true)
      } else {
        #expect(try folder.prepare("table: t.xlsx").account.size == "40 images of 20 patients")
      }
    }
  }

  @Test func `folders of a Windows path may have other capitals`() throws {
    try ImageFolder.withNoise((0..<10).flatMap { ["cat/\($0).png", "dog/\($0).png"] }) { folder in
      let rows = (0..<10).flatMap { [#"C:\data\CAT\\#($0).png,0"#, #"C:\data\Dog\\#($0).png,1"#] }
      try folder.write("image,label", rows, to: "t.csv")
      let labels = try folder.prepare("table: t.csv").labels
      #expect(labels.count == 20 && labels["cat/3.png"] == "0" && labels["dog/3.png"] == "1")
    }
  }

  @Test func `list of a split with two columns of numbers is refused`() throws {
    let rows = { (number: Int) -> [String] in ["\(number % 2)"] }
    try withTable("label", rows) { folder in
      try folder.write((0..<10).map { "\($0) \($0 + 50)\n" }.joined(), to: "test.txt")
      #expect(folder.message("table: t.csv\nsplit: {test: test.txt}")?.contains("not clear which column") == true)
    }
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
