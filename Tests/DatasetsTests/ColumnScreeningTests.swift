import DatasetSources
import Datasets
import Foundation
import Images
import Randomness
import Testing

/// The screening of columns and fields, for 40 images of which the odd ones are of the class `b`.
@Suite struct ColumnScreeningTests {
  private typealias Column = (name: String, cell: (Int) -> String)

  /// In a cross-validation, all images are screened.
  private static let table = "table: images.csv\nsplit: {folds: 4}"

  /// Whether an image looks like one of the class `b`: 17 of the 20 that are, and 3 of the others.
  private static func isSuspicious(_ image: Int) -> Bool {
    image.isMultiple(of: 2) == (image < 6)
  }

  private static func column(_ name: String, _ yes: String, _ no: String) -> Column {
    (name, { isSuspicious($0) ? yes : no })
  }

  /// Returns a folder of noise, in which no images are related.
  private static func folder(_ url: URL, _ paths: [String]) throws -> ImageFolder {
    let folder = try ImageFolder(url, [])
    var random = RandomGenerator(seed: 1)
    for path in paths {
      try folder.write((0..<32 * 32).map { _ in UInt8(random.uniform(below: 256)) }, to: path)
    }
    return folder
  }

  private func withTable(_ columns: [Column], _ body: (ImageFolder) throws -> Void) throws {
    try inTemporaryDirectory { url in
      let folder = try Self.folder(url, (0..<40).map { "\($0).png" })
      let rows = (0..<40).map { image in ["\(image).png", ["a", "b"][image % 2]] + columns.map { $0.cell(image) } }
      let lines = ([["image", "label"] + columns.map(\.name)] + rows).map { $0.joined(separator: ",") }
      try folder.write(lines.joined(separator: "\n"), to: "images.csv")
      try body(folder)
    }
  }

  private func screening(_ columns: [Column]) throws -> ColumnScreening {
    var screening = ColumnScreening()
    try withTable(columns) { screening = try $0.prepare(Self.table).summary.screening }
    return screening
  }

  @Test func `column of file names is not screened, even if some of its cells are empty`() throws {
    let screening = try screening([("source", { $0 == 7 ? "" : Self.isSuspicious($0) ? "a.png" : "b.png" })])
    #expect(screening.unscreened == ["source"])
  }

  @Test func `each column of a wide table keeps its own values`() throws {
    let columns = (0..<300).map { number -> Column in ("gene\(number)", { $0 == 39 ? "NA" : "\(100 * number + $0).5" })
    }
    let values = Dictionary(uniqueKeysWithValues: try screening(columns).columns.map { ($0.name, $0.values) })
    for number in 0..<300 {
      let median = "\(100 * number + 19).5"
      #expect(values["gene\(number)"] == ["up to \(median)", "above \(median)", "unknown"])
    }
  }

  @Test func `associated column is listed with its counts, and the others by name`() throws {
    let columns: [Column] = [
      ("side", { $0 % 4 < 2 ? "left" : "right" }), Self.column("Marks", "Yes", "No"), ("Resolution", { _ in "32x32" }),
      ("dx", { ["nevus", "melanoma"][$0 % 2] }),
    ]
    try withTable(columns) { folder in
      let summary = try folder.prepare(Self.table).summary
      let expected = """
        `Marks` is associated with the class (mutual information: 0.390 bits).
        Images by Marks   a   b
        No               17   3
        Yes               3  17

        \(ColumnScreening.disclaimer(example: "Marks"))

        Columns with a single value per class, which cannot be tested as shortcuts: `dx`
        Not shown to be associated with the class: `side`
        Not screened (constant, identifiers or free text): `Resolution`
        """
      #expect(summary.text.contains(expected), "\(summary.text)")
      #expect(summary.screening.columns.map(\.name) == ["dx", "Marks", "side"])
      #expect(summary.screening.proposedGroup?.name == "Marks" && summary.screening.group == nil)
      #expect(try DatasetSurvey(settings(Self.table, in: folder.url)).hasColumns)
    }
  }

  @Test func `texts are reduced to a few values`() throws {
    let screening = try screening([
      ("size", { $0 == 0 ? "NA" : "\(Double($0) / 2)" }), ("flag", { $0 % 4 < 2 ? "1.0" : $0 < 8 ? "0.0" : "0" }),
      ("date", { "2020-0\($0 / 10 + 1)-1\($0 % 10)" }), ("day", { "1\($0 % 10)/05/\(2001 + $0 / 10)" }),
      ("doppler", { $0 < 10 ? "Yes" : $0 < 12 ? " y" : "No" }), ("scanner_id", { "\($0 / 10 + 7)" }),
      ("drain", { $0 < 10 ? "x" : "" }), ("town", { $0 < 30 ? ["Ulm", "Graz"][$0 / 15] : "town\($0)" }),
      ("row", { "\($0 + 1)" }), ("uid", { "u\($0)" }), ("remark", { $0 < 9 ? "remark \($0)" : "" }),
    ])
    let expected = [
      "size": ["up to 10.0", "above 10.0", "unknown"], "flag": ["0", "1.0"],
      "date": ["up to 2020-02-19", "above 2020-02-19"], "day": ["up to 19/05/2002", "above 19/05/2002"],
      "doppler": ["No", "Yes"],
      "scanner_id": ["7", "8", "9", "10"], "drain": ["x", "unknown"], "town": ["Graz", "Ulm", "other"],
    ]
    #expect(Dictionary(uniqueKeysWithValues: screening.columns.map { ($0.name, $0.values) }) == expected)
    #expect(screening.unscreened == ["row", "uid", "remark"])
    #expect(screening.columns.filter(\.isNamed).isEmpty)
  }

  @Test func `few numbers are categories, whatever the column is called`() throws {
    let code: Column = ("Geraet", { "\((Self.isSuspicious($0) ? 2 : 1) + ($0 % 4 < 2 ? 0 : 2))" })
    let tesla: Column = ("field_strength", { ["1.5", "3", "3.0", "0.55", "11.7"][$0 % 5] })
    let screening = try screening([code, tesla])
    #expect(screening.columns.map(\.values) == [["1", "2", "3", "4"], ["0.55", "1.5", "3", "11.7"]])
    #expect(screening.proposedGroup?.name == "Geraet")
  }

  @Test func `equal days and lengths are one value, and codes that look like numbers are not`() throws {
    let screening = try screening([
      ("acquired", { "2021-03-0\($0 / 20 + 4) 10:\(10 + $0):00" }), ("version", { $0 < 20 ? "2.1" : "2.10" }),
      ("length", { ["5 mm", "0.5 cm", "1 cm", "20 mm"][$0 / 10] }), ("room", { $0 < 20 ? "1_12" : "11_2" }),
      ("station", { "\($0 % 13 + 1)B" }),
    ])
    let columns = Dictionary(uniqueKeysWithValues: screening.columns.map { ($0.name, $0) })
    #expect(columns.mapValues(\.values.count) == ["acquired": 2, "version": 2, "length": 3, "room": 2, "station": 13])
    #expect(columns["acquired"]?.values == ["2021-03-04", "2021-03-05"] && columns["length"]?.kind == .number)
  }

  /// The cells are in ascending order, so that the first half of the images has the first value.
  @Test func `dates, times and numbers with units are divided at their median`() throws {
    let months = ["Jan", "Feb", "Mar", "Apr"]
    let columns: [Column] = [
      ("american", { "\($0 / 10 + 1)/\($0 % 10 + 9)/21" }), ("german", { "\($0 % 10 + 1).\($0 / 10 + 1).2021" }),
      ("british", { "\($0 % 10 + 9)/0\($0 / 10 + 1)/2021 14:30" }),
      ("oracle", { "\($0 % 10 + 1)-\(months[$0 / 10].uppercased())-21" }),
      ("words", { "\"\(months[$0 / 10]) \($0 % 10 + 1), 2021\"" }), ("month", { "\(2000 + $0 / 4)-0\($0 % 4 + 1)" }),
      ("stamp", { "2021-0\($0 / 10 + 1)-1\($0 % 10)T08:15:00Z" }), ("time", { "\(8 + $0 / 10):\(10 + $0 % 10)" }),
      ("voltage", { "\(80 + $0) kVp" }), ("length", { $0 < 25 ? "\(5 + $0)mm" : "\(Double($0) / 5) cm" }),
      ("clock", { "\([11, 12, 1, 2][$0 / 10]):\(10 + $0 % 10) \($0 < 10 ? "AM" : "PM")" }),
      ("PatientAge", { $0 < 10 ? "0\(10 + $0)M" : "0\($0)Y" }),
    ]
    try withTable(columns) { folder in
      let prepared = try folder.prepare(Self.table)
      #expect(prepared.summary.screening.unscreened == [])
      let halves = prepared.sets.all.names.map { (Int($0.prefix { $0 != "." }) ?? 0) / 20 }
      for column in prepared.columns {
        #expect(column.indices == halves, "\(column.name): \(column.values)")
      }
    }
  }

  @Test(arguments: ["group", "site", "vendor"]) func `spellings are one value in every kind of column`(name: String)
    throws
  {
    try withTable([(name, { ["Siemens", "GE", "Siemens", "SIEMENS", " ge", "GE", "NA", ""][$0 % 8] })]) { folder in
      let prepared = try folder.prepare("\(Self.table)\ngroup: \(name)")
      #expect(prepared.training.format.groups == ["GE", "Siemens", "unknown"])
      #expect(prepared.summary.screening.columns.map(\.values) == [["GE", "Siemens", "unknown"]])
    }
  }

  /// The ruler is on all training images of `b`, and on all test images of `a`, so that all images together hide it.
  @Test func `only training images are screened, and test images can make a column the group`() throws {
    let columns: [Column] = [
      ("split", { $0 < 20 ? "training" : $0 < 24 ? "validation" : "test" }),
      ("ruler", { $0.isMultiple(of: 2) == ($0 < 24) ? "no" : "yes" }),
      ("late", { $0 < 24 ? ["x", "y"][$0 / 2 % 2] : ["x", "y"][$0 % 2] }),
    ]
    try withTable(columns) { folder in
      let summary = try folder.prepare("table: images.csv").summary
      let ruler = try #require(summary.screening.proposedGroup)
      #expect(summary.screening.columns.filter(\.isNamed).map(\.name) == ["ruler"])
      #expect(ruler.imageCounts == [[10, 0], [0, 10]] && summary.text.contains("Training images by ruler"))
      #expect(ruler.determinesClass && ruler.variesWithinClass && !ruler.canBeAdjustedFor)
    }
  }

  @Test func `numbers, sex, age and diagnoses do not become the group`() throws {
    let screening = try screening([
      ("diameter", { "\(Self.isSuspicious($0) ? 30.5 + Double($0) : Double($0) / 2)" }),
      Self.column("PatientSex", "1", "2"),
      Self.column("age_group", "old", "young"), Self.column("g", "F", "M"), ("icd", { "\(170 + $0 % 4)" }),
      ("histology", { $0 < 12 ? "" : ["adenoma", "carcinoma"][$0 % 2] }),
      ("typo", { $0.isMultiple(of: 2) != ($0 == 0) ? "healthy" : "ill" }),
    ])
    #expect(screening.columns.count(where: \.isNamed) == 7 && screening.proposedGroup == nil)
    #expect(Set(screening.columns.filter(\.determinesClass).map(\.name)) == ["histology", "icd"])
  }

  @Test func `images of a few patients are no evidence`() throws {
    // Six patients, of whom three have the class `b` and the scanner `new`.
    let scanner: Column = ("scanner", { $0.isMultiple(of: 2) ? "old" : "new" })
    try withTable([scanner, ("person", { "p\($0 % 6)" })]) { folder in
      let isNamed = try ["patients: none", "columns: {patient: person}"].map { yaml in
        let columns = try folder.prepare("\(Self.table)\n\(yaml)").summary.screening.columns
        return columns.contains { $0.name == "scanner" && $0.isNamed }
      }
      #expect(isNamed == [true, false])
    }
  }

  @Test func `field of the paths is screened, and can be the group`() throws {
    let paths = (0..<40).map { "\(["a", "b"][$0 % 2])/\(Self.isSuspicious($0) ? "ap" : "pa")_\($0).png" }
    try inTemporaryDirectory { url in
      let prepared = try Self.folder(url, paths).prepare(
        "images: '{label}/{beam}_{id}.png'\ngroup: beam\nsplit: {folds: 3}")
      #expect(
        prepared.summary.screening.proposedGroup?.name == "beam" && prepared.summary.screening.unscreened == ["id"])
      for images in (0..<3).flatMap({ fold in DatasetSplit.allCases.map { prepared.sets.fold(fold, of: 3)[$0] } }) {
        #expect(images.groupNames == images.names.map { String($0.dropFirst(2).prefix(2)) })
      }
    }
  }

  @Test func `group and dismissed columns read no image again, and change no digest`() throws {
    try withTable([Self.column("Marks", "Yes", "No"), Self.column("site", "east", "west")]) { folder in
      let cache = DatasetCache(url: folder.url.appending(path: ".cache")) { "1" }
      var lines: [String] = []

      func prepare(_ yaml: String) throws -> PreparedDataset {
        lines = []
        return try settings("\(Self.table)\n\(yaml)", in: folder.url).prepare(
          seed: 1, in: DatasetStore(cache: cache)
        ) {
          lines.append($0)
        }
      }

      let plain = try prepare("")
      #expect(!lines.isEmpty && plain.training.format.groups == nil && plain.hasWarning("The site is associated"))
      let changed = try prepare("group: marks\nnot_shortcuts: [site]")
      #expect(lines.isEmpty && changed.digest == plain.digest && changed.fileDigest == plain.fileDigest)
      #expect(changed.training.format.groups == ["No", "Yes"] && !changed.hasWarning("The site is associated"))
      #expect(changed.summary.screening.columns.filter(\.isNamed).map(\.name) == ["Marks"])
      #expect(changed.summary.text.contains("Dismissed: `site`"))
      #expect(try changed.applying(settings(Self.table, in: folder.url)).summary == plain.summary)
    }
  }

  /// `heatsweep run FOLDER` makes the strongest column the group, and the report advises to dismiss just that one.
  @Test func `group can be dismissed, and remains the group`() throws {
    try withTable([Self.column("Marks", "Yes", "No")]) { folder in
      let prepared = try folder.prepare("\(Self.table)\ngroup: Marks\nnot_shortcuts: [Marks]")
      #expect(prepared.training.format.groups == ["No", "Yes"])
      #expect(prepared.summary.screening.columns.map(\.isNamed) == [false])
    }
  }

  @Test func `long names and values that begin alike stay apart`() throws {
    let start = "Siemens Healthineers SOMATOM Definition series"
    let columns: [Column] = [
      ("\(start) side", { $0 % 4 < 2 ? "l" : "r" }), Self.column("\(start) kind", "\(start) AS", start),
    ]
    try withTable(columns) { folder in
      let screening = try folder.prepare("\(Self.table)\ngroup: \(start) kind").summary.screening
      #expect(screening.columns.map(\.name) == ["\(start) kind", "\(start) side"])
      #expect(screening.group == "\(start) kind" && Set(screening.columns[0].values) == [start, "\(start) AS"])
    }
  }

  @Test(arguments: [
    ("group: Mark", "`group`: no column or field `Mark`; the dataset has `Marks`, `uid`"),
    ("not_shortcuts: [uid, sex]", "`not_shortcuts`: no column or field `sex`"),
    ("group: uid", "`group`: `uid` has a single value, or too many rare ones"),
  ])
  func `settings must name usable columns`(yaml: String, message: String) throws {
    try withTable([Self.column("Marks", "Yes", "No"), ("uid", { "u\($0)" })]) { folder in
      let found = folder.message("\(Self.table)\n\(yaml)")
      #expect(found?.contains(message) == true, "\(found ?? "no error")")
    }
  }
}
