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

  @Test(arguments: ["fold", "kfold", "CV_Fold"]) func `own folds are used`(name: String) throws {
    try withColumn(name) {
      "\($0 / 12 + 1)"
    } check: { folder in
      let sets = try folder.prepare("table: t.csv\nsplit: {folds: \(name)}").sets
      #expect(Set(sets.fold(2, of: 4).test.names) == Set((24..<36).map { "images/\($0).png" }))
    }
  }

  @Test(arguments: [-1, 0], ["folds: fold", "folds: 4, table: f.csv"])
  func `fold that is named -1 is tested like the others, with a warning`(first: Int, split: String) throws {
    try withColumn("fold") {
      "\($0 / 12 + first)"
    } check: { folder in
      try folder.write("image,fold", (0..<48).map { "\($0).png,\($0 / 12 + first)" }, to: "f.csv")
      let prepared = try folder.prepare("table: t.csv\nsplit: {\(split)}")
      #expect(prepared.seriousWarnings.contains("One fold is named -1") == (first == -1))
      #expect(Set(prepared.sets.fold(0, of: 4).test.names) == Set((0..<12).map { "images/\($0).png" }))
    }
  }

  @Test func `rows of one image that differ in a further column are named`() throws {
    try withColumn("age,scanner") {
      "\(20 + $0),GE"
    } check: { folder in
      let table = try String(contentsOf: folder.url.appending(path: "t.csv"), encoding: .utf8)
      try folder.write(table + "\nimages/3.png,1,70,GE\nimages/4.png,0,24,GE", to: "t.csv")
      let prepared = try folder.prepare("table: t.csv")
      let notes = prepared.summary.warnings.map(\.text).filter { $0.contains("rows differ") }
      #expect(
        notes == ["Images whose rows differ in `age` have the value of the first row: 1, such as `images/3.png`."])
      #expect(prepared.sets.all.count == 48)
    }
  }

  @Test func `folds that divide a patient are refused`() throws {
    try withColumn("fold,patient") {
      "\($0 / 12),p\($0 % 24)"
    } check: { folder in
      #expect(folder.message("table: t.csv\nsplit: {folds: fold}")?.contains("is in the folds 0 and 2") == true)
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

  @Test func `masks that images of two classes would share are a misreading`() throws {
    try ImageFolder.withNoise((0..<12).flatMap { ["images/a/\($0).png", "images/b/\($0).png"] }) { folder in
      for number in 0..<12 {
        try folder.write((0..<1024).map { $0 < 300 + number ? 255 : 0 }, to: "masks/\(number).png")
      }
      let prepared = try folder.prepare("images: \"images/{label}/{id}.png\"\nmasks: \"masks/{id}.png\"")
      #expect(prepared.summary.warnings.contains { $0.topic == .misreading && $0.text.contains("mask of another") })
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
}
