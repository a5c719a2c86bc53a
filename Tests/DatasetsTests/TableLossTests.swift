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
