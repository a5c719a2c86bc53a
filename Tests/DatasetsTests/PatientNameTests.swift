import DatasetSources
import Datasets
import Foundation
import Images
import Testing

/// Which names are those of one patient.
@Suite struct PatientNameTests {
  @Test(arguments: [
    ("7", "007", true), ("7.0", "07", true), ("0", "000", true), ("P7", "p007", true), ("S1-7", "S1-007", true),
    ("1.2.0", "1.2", false), ("70", "7", false),
    ("1.1", "1.10", false), ("1.01", "1.1", false), ("1e3", "1000", false), ("01a1", "1a01", false),
    ("123456789012345678901", "123456789012345678902", false),
  ])
  func `names are one patient if they differ only in case and zeros`(first: String, second: String, isOne: Bool) {
    #expect((TextNormalization.normalizedPatient(first) == TextNormalization.normalizedPatient(second)) == isOne)
  }

  @Test(arguments: ["not available", "not_available", "Not_Known", "N/A", " "])
  func `words for a missing value are recognized with any separator`(text: String) {
    #expect(TextNormalization.normalizedValue(text) == nil)
  }

  /// Runs `body` with a table of 24 images, of which the odd ones are of the class `b`.
  private func withTable(
    columns: String = "patient", _ cells: (Int) -> String, _ body: (ImageFolder) throws -> Void
  ) throws {
    try inTemporaryDirectory { url in
      let folder = try ImageFolder(url, (0..<24).map { "\($0).png" })
      let rows = (0..<24).map { "\($0).png,\(["a", "b"][$0 % 2]),\(cells($0))\n" }
      try folder.write("image,label,\(columns)\n" + rows.joined(), to: "images.csv")
      try body(folder)
    }
  }

  @Test func `spellings of a patient are in one split, and a note says so`() throws {
    let cells = { (row: Int) in row < 12 ? "\(row)" : "00\(row - 12).0" }
    try withTable(cells) { folder in
      let prepared = try folder.prepare("table: images.csv")
      #expect(Set(prepared.sets.all.patientNames) == Set((0..<12).map { "\($0)" }))
      #expect(Set(prepared.training.patientNames).isDisjoint(with: prepared.test.patientNames))
      #expect(prepared.hasWarning("Names such as `0` and `000.0` are treated as one patient. This affects 12 patients"))
    }
  }

  @Test func `error for a patient in two splits names both spellings`() throws {
    let splits = ["training", "validation", "test"]
    let cells = { (row: Int) in "\(row == 22 ? "002" : "\(row)"),\(splits[row / 8])" }
    try withTable(columns: "patient,split", cells) { folder in
      #expect(folder.message("table: images.csv")?.contains("Names such as `2` and `002`") == true)
    }
  }

  @Test func `word for a missing value is no patient`() throws {
    let cells = { (row: Int) in row < 12 ? "p\(row)" : ["unknown", "None", "-", "N/A"][row % 4] }
    try withTable(cells) { folder in
      let prepared = try folder.prepare("table: images.csv")
      #expect(prepared.summary.splits.reduce(0) { $0 + $1.patientCount } == 24)
      #expect(prepared.hasWarning("Images without a patient count as separate patients: 12"))
    }
  }
}
