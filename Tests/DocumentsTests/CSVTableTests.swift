import Documents
import Foundation
import TestKit
import Testing

@Suite struct CSVTableTests {
  func table(_ text: String) throws -> CSVTable {
    try CSVTable(parsing: Data(text.utf8), file: "t.csv")
  }

  @Test(arguments: [
    "a,b\n1,2\n3,4\n", "a,b\r\n1,2\r\n3,4", "\u{FEFF}a,b\n1,2\n3,4\n", "a,b\r1,2\r3,4\r", "a,b\n\n1,2\n3,4\n\n",
  ])
  func `any line ending and a byte order mark are accepted`(text: String) throws {
    let table = try table(text)
    #expect(table.columns == ["a", "b"])
    #expect(table.rows.map(\.cells) == [["1", "2"], ["3", "4"]])
  }

  @Test func `quoted cells are unescaped`() throws {
    let table = try table("\"a \"\"x\"\"\",\"b,c\"\r\n\"\",\"one\r\ntwo\n\rthree\"\r\n é,\"\"\"\"\n")
    #expect(table.columns == ["a \"x\"", "b,c"])
    #expect(table.rows[0].cells == ["", "one\r\ntwo\n\rthree"])
    #expect(table.rows[1].cells == ["é", "\""])
  }

  @Test(arguments: [
    "=1+1", "@SUM(A1)", "+heatmap", "-masks", "\t=1", "\r=1", "-1+cmd|' /C calc'!A0", "'=1", "''+a", "=\"a\",b\n",
    "'-5", "'+",
  ])
  func `text that looks like a formula is marked as text and read back`(text: String) throws {
    let line = CSVWriter.line([text, "x"])
    // Spreadsheet programs execute cells that begin with these characters, also in quotation marks.
    #expect(line.first { $0 != "\"" } == "'")
    let table = try table("a,b\n" + line)
    #expect(table.rows[0].cells == [text, "x"])
  }

  @Test(arguments: ["", "-0.5", "+3", "-1e-05", "-inf", "a=b", "'quoted'", "'", "'a", "é", "a,\"b\"\r\nc", "-", "+"])
  func `numbers and other text are written unchanged`(text: String) throws {
    let line = CSVWriter.line([text, "x"])
    #expect(text.contains(",") || line == "\(text),x\n")
    #expect(try table("a,b\n" + line).rows[0].cells == [text, "x"])
  }

  @Test func `rows have their line numbers`() throws {
    let table = try table("a,b\n\n1,\"x\r\ny\nz\"\n2,w\n")
    #expect(table.rows.map(\.line) == [3, 6])
  }

  @Test func `empty cells are kept`() throws {
    #expect(try table("a,b,c\n,,\n1,,").rows.map(\.cells) == [["", "", ""], ["1", "", ""]])
  }

  @Test func `quotation marks within a cell are text`() throws {
    #expect(try table("a,b\n5\",x\"y\"\n\"1,\",2").rows.map(\.cells) == [["5\"", "x\"y\""], ["1,", "2"]])
  }

  @Test func `errors state the line`() {
    let misplaced = "expected quotation marks around whole cells, and doubled within them, found another one"
    let cases: [(String, String)] = [
      ("", "t.csv: expected a header row and data, found an empty file"),
      ("\n\r\n", "t.csv: expected a header row and data, found an empty file"),
      ("a,b\n1,2\n1,2,3\n", "t.csv line 3: expected 2 cells, as in line 1, found 3"),
      ("a,b\n1,2,3\n", "t.csv line 2: expected 2 cells, as in line 1, found 3 in each row; name every column"),
      ("a,b\n1\n", "t.csv line 2: expected 2 cells, as in line 1, found 1"),
      ("a,a\n1,2\n", "t.csv line 1: column \"a\": expected a unique column name, found a duplicate"),
      (
        "a,b\n1,\"x\ny\n2,3\n",
        "t.csv line 2: expected a closing quotation mark for the cell that begins here, found the end of the file"
      ),
      (
        "a,b\n\"x\ny\"z,2\n",
        "t.csv line 2: \(misplaced)"
      ),
    ]
    for (text, message) in cases {
      #expect { try table(text) } throws: { String(describing: $0) == message }
    }
  }

  @Test(arguments: [
    "image;label\n1.png;a, b\n2.png;c\n", "image\tlabel\n1.png\ta, b\n2.png\tc",
    " image , label\r\n1.png, \"a, b\" \r\n2.png,\"c\"\r\n", "image  label\n1.png   \"a, b\"\n 2.png \t c  \n",
  ])
  func `delimiter is detected`(text: String) throws {
    let table = try table(text)
    #expect(table.columns == ["image", "label"])
    #expect(table.rows.map(\.cells) == [["1.png", "a, b"], ["2.png", "c"]])
  }

  @Test func `spaces in names separate no cells`() throws {
    #expect(try table("my column\none two three\nfour\n").columns == ["my column"])
    #expect(try table("file name,patient id\na b,c d\n").columns == ["file name", "patient id"])
    // A row with too few cells does not change the delimiter.
    #expect { try table("a;b;c\n1;2;3\n1;2\n") } throws: {
      "\($0)" == "t.csv line 3: expected 3 cells, as in line 1, found 2"
    }
  }

  @Test func `columns without a header are numbered`() throws {
    let table = try CSVTable(parsing: Data("1.png  0.5 mono\n2.png  1.0 poly\n".utf8), file: "t.csv") { _ in false }
    #expect(table.columns == ["1", "2", "3"])
    #expect(table.rows.map(\.line) == [1, 2])
    #expect(table.rows[1].cells == ["2.png", "1.0", "poly"])
  }

  @Test func `several columns may have no name`() throws {
    #expect(try table("a,,\n1,,\n").columns == ["a", "", ""])
  }

  /// The bytes are those of Python's `str.encode`.
  @Test(
    arguments: [
      ("cp1252", "Größe€", [0x47, 0x72, 0xF6, 0xDF, 0x65, 0x80]), ("cp1251", "норма", [0xED, 0xEE, 0xF0, 0xEC, 0xE0]),
      ("cp1250", "řež", [0xF8, 0x65, 0x9E]), ("gbk", "正常", [0xD5, 0xFD, 0xB3, 0xA3]),
    ] as [(String, String, [UInt8])])
  func `other encodings are read only if they are stated`(encoding: String, text: String, bytes: [UInt8]) throws {
    let data = Data("a\n".utf8) + bytes
    #expect(try CSVTable.Row.all(in: data, file: "t.csv", encoding: encoding)[1].cells == [text])
    #expect { try CSVTable.Row.all(in: data, file: "t.csv") } throws: {
      "\($0)".hasPrefix("t.csv:2: expected UTF-8 text") && "\($0)".contains("`encoding`")
    }
  }

  @Test func `cells keep their spaces in quotation marks`() throws {
    #expect(try table("a,b\n" + CSVWriter.line([" x", "y\t"])).rows[0].cells == [" x", "y\t"])
  }

  @Test func `too many columns or cells are refused`() {
    for (text, unit) in [
      (String(repeating: "a,", count: 200_000), "columns"), (String(repeating: ",,,\n", count: 8_000_000), "cells"),
    ] {
      #expect { try table(text) } throws: { "\($0)".contains("expected at most") && "\($0)".contains(unit) }
    }
  }

  @Test func `error for a missing column lists the existing ones`() throws {
    let table = try table("a,b\n1,2\n")
    #expect(try table.index(ofColumn: "b") == 1)
    #expect { try table.index(ofColumn: "c") } throws: {
      String(describing: $0) == "t.csv: expected a column named \"c\", found \"a\", \"b\""
    }
  }

  @Test func `missing files and directories are rejected`() {
    let folder = FileManager.default.temporaryDirectory.path
    #expect { try CSVTable(path: folder) } throws: { "\($0)" == "\(folder): expected a CSV file, found a directory" }
    #expect { try CSVTable(path: "/no/such.csv") } throws: {
      "\($0)" == "/no/such.csv: expected a CSV file, found no such file"
    }
  }
}
