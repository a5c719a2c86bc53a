import Documents
import Foundation
import Randomness
import Studies
import StudyTestKit
import TestKit
import Testing
import TrialTestKit

/// Files that are not YAML, not text or not files.
@Suite struct StudyFileSyntaxTests {
  @Test(arguments: ["", "\n\n", "# nothing\n", "---\n", "   "])
  func `empty file is rejected`(text: String) {
    #expect(StudySamples.failure(text) == "study.yaml: expected a study, found an empty file")
  }

  @Test(arguments: [
    ("name: a\nseed: {", "2"), ("a: 1\n---\nb: 2\n", "2"), ("a: !!\n", "1"), ("a: \"\\ud800\"\n", "1"),
    ("name: a\nseed: \u{0}\n", "2"), ("name: a\r\nsize: [1, , 2]\r\n", "2"),
  ])
  func `syntax error has a line number`(text: String, line: String) throws {
    let failure = try #require(StudySamples.failure(text))
    #expect(failure.hasPrefix("study.yaml:\(line): expected "), "\(failure)")
    #expect(!failure.contains("\n"))
    #expect(failure.utf8.count < 200)
  }

  @Test(arguments: [
    ("name: my study: lesions\n", #"1: the text contains a colon; quote the text: `name: "my study: lesions"`"#),
    (
      "arms:\r\n  - name: a: \"b\"  # c\r\n",
      #"2: the text contains a colon; quote the text: `- name: "a: \"b\""  # c`"#
    ),
    (
      "question: 'What's this?'\n",
      #"1: the text continues after a quotation mark; quote the text: `question: "What's this?"`"#
    ),
    ("name: \"a\nseed: 1\n", "1: the text that begins here has no closing quotation mark"),
    (
      #"folder: "C:\data""#,
      #"1: double the backslashes in quotation marks: `folder: "C:\\data"`"#
    ),
    ("table: *.csv\n", #"1: text cannot begin with `*`; quote the text: `table: "*.csv"`"#),
    ("name: %\n", #"1: text cannot begin with `%`; quote the text: `name: "%"`"#),
    ("name: a\n@\n", "2: text cannot begin with `@`; quote it"),
    ("relevant: [1, #ff0000]\nseed: 1\n", ##"1: `#` begins a comment; quote the text: `relevant: [1, "#ff0000"]`"##),
  ])
  func `text that must be quoted is named with the corrected line`(text: String, line: String) {
    #expect(StudySamples.failure(text) == "study.yaml:" + line)
  }

  @Test(arguments: [
    ("name: a\n  seed: 3\n", "2: the line is not aligned with those above; indent all fields of a level equally"),
    (
      "arms:\n  - name: a\n   epochs: 3\n",
      "3: the line is not aligned with those above; indent all fields of a level equally"
    ),
    ("- a\nb: c\n", "2: the line is not aligned with those above; indent all fields of a level equally"),
    ("name: a\n\tseed: 1\n", "2: expected spaces at the beginning of the line, found a tab"),
    ("name: a\nepochs:3\nseed: 1\n", "2: write a space after the colon: `epochs: 3`"),
    ("epochs:3\nname: a\n", "1: write a space after the colon: `epochs: 3`"),
    ("name = a\nseed: 1\n", "1: write a colon instead of the equals sign: `name: a`"),
    ("name: a\nepochs 3\n", "2: expected a field with a value, such as `seed: 1`, found `epochs 3`"),
    ("arms:\n  -name: a\n  -name: b\n", "2: write a space after the hyphen: `- name`"),
    ("arms:\n  - name: a\n  -name: b\n", "3: write a space after the hyphen"),
    ("arms: - name: a\n", "1: a list cannot begin after a colon; write its first item in the next line"),
    ("name: [a", "1: a closing bracket or a comma is missing in this line or a following one"),
    ("size: [1, 2\nseed: 1\n", "1: a closing bracket or a comma is missing in this line or a following one"),
    ("size: [1, 2]]\nseed: 1\n", "1: unexpected text after the value; remove it"),
    (
      "images: {training: 4 test: 3}\n",
      "1: write a comma after each item in brackets, and quote text that contains a colon"
    ),
  ])
  func `punctuation mistake is named with its line`(text: String, line: String) {
    #expect(StudySamples.failure(text) == "study.yaml:" + line)
  }

  @Test func `duplicate field is rejected`() {
    let text = StudySamples.valid(replacing: "epochs: 2", by: "epochs: 2\nepochs: 3")
    #expect(
      StudySamples.failure(text)
        == "study.yaml:4: duplicate field `epochs`")
  }

  @Test(arguments: ["a", "1", "[]", "[a, b]", "{}", "null"])
  func `YAML without fields is rejected`(text: String) throws {
    let failure = try #require(StudySamples.failure(text))
    #expect(
      failure.contains(/^study.yaml:1: (expected a mapping with the fields name|missing field `name`)/), "\(failure)")
  }

  @Test(arguments: [30, 900, 30_000])
  func `deep nesting is rejected`(levels: Int) throws {
    for (open, close) in [("[", "]"), ("{a: ", "}"), ("- ", ""), ("? ", "")] {
      let text = String(repeating: open, count: levels) + "x" + String(repeating: close, count: levels)
      let failure = try #require(StudySamples.failure(text))
      #expect(!failure.contains("\n"))
      #expect(failure.hasPrefix("study.yaml"))
    }
  }

  @Test func `asterisks and harmless aliases are not limited, and booleans may have capitals`() throws {
    let text = "a: &a True\nb: [\(String(repeating: "*a, '*', ", count: 500))FALSE]"
    let root = try DocumentField(document: text, file: "f", expected: "fields")
    let items = try root.fields(known: ["a", "b"]).required("b").items(expected: "items")
    #expect(try items.count == 1001 && items[998].bool() && !items[1000].bool())
  }

  @Test func `exponential aliases are rejected`() throws {
    for key in ["arms: *a", "? *a\n: 1", "name: *a"] {
      let lists = (1...25).map { "l\($0): &l\($0) [\(String(repeating: "*l\($0 - 1),", count: 9))]" }
      let bomb = "a: &l0 [1]\n" + lists.joined(separator: "\n") + "\n" + key.replacing("*a", with: "*l25")
      #expect(StudySamples.failure(bomb)?.hasPrefix("study.yaml:8: expected at most 2000000 values") == true)
    }
    let small =
      "a: &a [1, 1]\nb: &b [*a, *a, *a]\nc: &c [*b, *b, *b]\nd: &d [*c, *c, *c]\ne: &e [*d, *d, *d]\n? *e\n: 1"
    let failure = try #require(StudySamples.failure(small))
    #expect(failure.hasPrefix("study.yaml:1: "), "\(failure)")
  }

  @Test func `truncated study is valid or has an error in one line`() {
    let bytes = Array(StudySamples.valid.utf8)
    for length in bytes.indices {
      let failure = StudySamples.failure(String(decoding: bytes[..<length], as: UTF8.self))
      #expect(failure?.contains("\n") != true)
      #expect(failure?.hasPrefix("study.yaml") != false)
    }
  }

  @Test func `damaged study is valid or has an error in one line`() {
    var generator = RandomGenerator(seed: 3)
    let replacements = Array("{}[]:,-&*!|>'\"%@`#?~ \n\t0a\u{0}\u{85}\u{2028}\u{1F9E0}")
    for _ in 0..<(isThorough ? 2000 : 500) {
      var characters = Array(StudySamples.valid)
      for _ in 0..<3 {
        characters[generator.uniform(below: characters.count)] =
          replacements[generator.uniform(below: replacements.count)]
      }
      let failure = StudySamples.failure(String(characters))
      #expect(failure?.contains("\n") != true)
      #expect(failure?.hasPrefix("study.yaml") != false)
    }
  }

  @Test func `file is loaded with its text`() throws {
    try withFile(Data(StudySamples.valid.utf8)) { path in
      let (study, text) = try StudyFile.load(path: path)
      #expect(study == (try StudyFile.parse(text: StudySamples.valid, name: "")))
      #expect(text == StudySamples.valid)
    }
  }

  @Test(arguments: [
    (
      [UInt8]("name: a\nseed: ".utf8) + [0xC3, 0x28],
      ":2: expected UTF-8 text, found other bytes; save the file as UTF-8"
    ),
    ([0x61, 0x00, 0x3A, 0x00], ":1: expected UTF-8 text, found other bytes; save the file as UTF-8"),
    (
      [UInt8](repeating: 0x20, count: 1_000_001),
      ": expected at most 1000000 bytes of a study file, a host file or a list of classes, found 1000001"
    ),
    ([], ": expected a study, found an empty file"),
  ])
  func `unreadable file is rejected`(bytes: [UInt8], problem: String) throws {
    try withFile(Data(bytes)) { path in
      #expect(failure(path) == path + problem)
    }
  }

  @Test func `path that is not a regular file is rejected`() {
    let directory = FileManager.default.temporaryDirectory.path
    #expect(failure(directory) == directory + ": expected a study file, found a directory")
    let missing = directory + "/no-such-study-\(UUID().uuidString).yaml"
    #expect(failure(missing) == missing + ": expected a study file, found no such file")
    #expect(
      failure("/dev/zero") == "/dev/zero: expected a study file, found something that is not a regular file")
  }

  private func failure(_ path: String) -> String? {
    do {
      _ = try StudyFile.load(path: path)
      return nil
    } catch {
      return "\(error)"
    }
  }

  private func withFile(_ data: Data, _ body: (String) throws -> Void) throws {
    let url = FileManager.default.temporaryDirectory.appendingPathComponent("study-\(UUID().uuidString).yaml")
    try data.write(to: url)
    defer { try? FileManager.default.removeItem(at: url) }
    try body(url.path)
  }
}
