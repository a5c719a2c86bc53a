import Datasets
import Foundation
import Images
import Testing

/// What a table says about folds and patients is used, or its loss is named.
@Suite struct TableLossTests {
  private func withColumn(_ header: String, _ cell: (Int) -> String, check body: (ImageFolder) throws -> Void) throws {
    try ImageFolder.withNoise((0..<48).map { "images/\($0).png" }) { folder in
      try folder.write("image,label,\(header)", (0..<48).map { "images/\($0).png,\($0 % 2),\(cell($0))" }, to: "t.csv")
      try body(folder)
    }
  }

  private func caveats(in folder: ImageFolder) throws -> String {
    try folder.prepare("table: t.csv").summary.warnings.filter(\.canOverturnConclusion).map(\.problem).joined()
  }

  @Test(arguments: ["fold", "kfold", "CV_Fold"]) func `own folds are proposed and used`(name: String) throws {
    try withColumn(name) {
      "\($0 / 12 + 1)"
    } check: { folder in
      #expect(try DatasetSurvey(folder: folder.url.path).settings.folds == .column(name))
      #expect(try caveats(in: folder).contains("set `split: {folds: \(name)}`"))
      let sets = try folder.prepare("table: t.csv\nsplit: {folds: \(name)}").sets
      #expect(Set(sets.fold(2, of: 4).test.names) == Set((24..<36).map { "images/\($0).png" }))
    }
  }

  @Test func `folds that divide a patient are refused`() throws {
    try withColumn("fold,patient") {
      "\($0 / 12),p\($0 % 24)"
    } check: { folder in
      #expect(folder.message("table: t.csv\nsplit: {folds: fold}")?.contains("is in the folds 0 and 2") == true)
    }
  }

  @Test(arguments: [("subset", ["train", "test"]), ("is_valid", ["False", "True"])])
  func `unused splits are named`(name: String, values: [String]) throws {
    try withColumn(name) {
      values[$0 / 36]
    } check: { folder in
      let caveats = try caveats(in: folder)
      #expect(caveats.contains("`\(name)` is not used"))
    }
  }

  @Test(arguments: [
    ("meta.csv", "lesion_id", "`lesion_id` of `meta.csv` is not used"),
    ("p.csv", "partition", "`partition` of `p.csv`"),
    ("valid.csv", "label,age", "`valid.csv` is not used"), ("test.csv", "weight", nil),
  ])
  func `splits and patients of another table are named`(file: String, columns: String, warning: String?) throws {
    try withColumn("age") {
      "\($0)"
    } check: { folder in
      let numbers = file == "valid.csv" ? 48..<60 : 0..<48
      try folder.write(
        "image,\(columns)", numbers.map { "\($0),\(columns.replacing(/\w+/, with: "\($0 / 8)"))" }, to: file)
      let caveats = try caveats(in: folder)
      #expect(caveats.contains(warning ?? file) == (warning != nil))
    }
  }

  /// Each patient has four studies of two images each.
  @Test(arguments: [
    ("image,patient_id", "`patient_id` of `other.csv` is not used"),
    ("study,patient_id", "`patient_id` of `other.csv` is not used"), ("study,split", "`split` of `other.csv`"),
  ])
  func `table with a row per study is checked too, and so is one beside given splits`(header: String, warning: String)
    throws
  {
    let isByImage = header.hasPrefix("image")
    let splits = ["train", "val", "test"]
    try withColumn(isByImage ? "study,split" : "study") {
      "\($0 / 2)" + (isByImage ? ",\(splits[$0 / 2 % 3])" : "")
    } check: { folder in
      let rows = stride(from: 0, to: 48, by: isByImage ? 1 : 2).map {
        (isByImage ? "\($0).png," : "\($0 / 2),") + (header.hasSuffix("split") ? splits[$0 / 16] : "p\($0 / 8)")
      }
      try folder.write(header, rows, to: "other.csv")
      let warnings = try folder.prepare("table: t.csv\ncolumns: {patient: study}").seriousWarnings
      #expect(warnings.contains(warning), "\(warnings)")
    }
  }

  @Test func `table with a numbered row per patient is checked beside numbered images`() throws {
    try withColumn("patient_id") {
      "P\($0 / 4)"
    } check: { folder in
      let rows = (0..<12).map { "\($0),P\($0),\(["train", "val", "test"][$0 % 3])" }
      try folder.write("id,patient_id,split", rows, to: "other.csv")
      let warnings = try folder.prepare("table: t.csv\ncolumns: {patient: patient_id}").seriousWarnings
      #expect(warnings.contains("`split` of `other.csv`"))
    }
  }

  @Test(arguments: ["table: t.csv", "root: .\nimages: \"images/{id}.png\"\ntable: ids.csv"])
  func `images in folders that are not searched are counted`(yaml: String) throws {
    let paths = (0..<24).map { "images/\($0).png" } + (0..<5).map { "test/unknown/\($0 + 100).png" }
    try ImageFolder.withNoise(paths) { folder in
      try folder.write("image,label", (0..<24).map { "images/\($0).png,\($0 % 2)" }, to: "t.csv")
      try folder.write("id,label", (0..<24).map { "\($0),\($0 % 2)" }, to: "ids.csv")
      let expected = "Images in other folders are not part of the dataset: 5, such as `test/unknown/100.png`."
      #expect(try folder.prepare(yaml).account.omissions == [expected])
    }
  }

  @Test(arguments: [0, 12], ["{label}/*", "*/{label}"])
  func `mask of images of two patients is found`(offset: Int, pattern: String) throws {
    let paths = (0..<12).flatMap { ["images/a/c\($0 % 2)/\($0).png", "images/b/c\($0 % 2)/\($0 + offset).png"] }
    try ImageFolder.withNoise(paths) { folder in
      for number in 0..<(12 + offset) {
        try folder.write((0..<1024).map { $0 < 300 + number ? 255 : 0 }, to: "masks/\(number).png")
      }
      let prepared = try folder.prepare("images: \"images/\(pattern)/{id}.png\"\nmasks: \"masks/{id}.png\"")
      #expect(prepared.hasWarning("12 images have the name and the mask of another image") == (offset == 0))
      #expect(prepared.account.omissions == [])
    }
  }

  @Test(arguments: [
    ("2.023N1E+11", true), ("N-Mar", true), ("1234567890123N000", true), ("1234567890123N", false), ("2eN", false),
  ])
  func `names that a spreadsheet has converted are found`(form: String, isDamaged: Bool) throws {
    try withColumn("patient") {
      form.replacing("N", with: "\(10 + $0 % 20)")
    } check: { folder in
      let caveats = try caveats(in: folder)
      #expect(caveats.contains("a spreadsheet") == isDamaged)
    }
  }
}
