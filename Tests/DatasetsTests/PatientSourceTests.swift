import DatasetSources
import Datasets
import Foundation
import Images
import StudyTestKit
import Testing

/// Patients have exactly one source. The datasets have 12 patients with two images each.
@Suite struct PatientSourceTests {
  private static let paths = (0..<24).map { "\(["a", "b"][$0 / 2 % 2])/p\(10 + $0 / 2)_\($0 % 2).png" }

  private func withImages(_ body: (ImageFolder) throws -> Void) throws {
    try ImageFolder.withNoise(Self.paths) { folder in
      let rows = Self.paths.enumerated().map { "\($1),\($1.prefix(1)),p\(10 + $0 / 2)" }
      try folder.write("image,label,person", rows, to: "t.csv")
      try folder.write("image,label,patient", rows, to: "standard.csv")
      try body(folder)
    }
  }

  private static let field = "images: '{label}/{patient}_*.png'"
  private static let column = "table: t.csv\ncolumns: {patient: person}"
  private static let pattern = "patients: '{patient}_*'"

  @Test(arguments: [
    (field + "\n" + column, "`{patient}` in the paths and the column `person`"),
    (field + "\ntable: standard.csv", "`{patient}` in the paths and the column `patient`"),
    (field + "\n" + pattern, "`{patient}` in the paths and the pattern `{patient}_*` in `patients`"),
    (field + "\npatients: none", "`{patient}` in the paths and `none` in `patients` or --patients"),
    (column + "\n" + pattern, "the column `person` and the pattern `{patient}_*` in `patients`"),
    (column + "\npatients: none", "the column `person` and `none` in `patients` or --patients"),
  ])
  func `two sources are an error that names both`(yaml: String, sources: String) throws {
    try withImages { folder in
      let problem = try #require(folder.message(yaml))
      #expect(problem.contains("the patients are stated by \(sources). Keep one"), "\(problem)")
    }
  }

  @Test func `array of patients is a source too`() {
    let problem = message { _ = try DatasetLister(settings("npz: arrays/all.npz\npatients: none")).manifest() }
    #expect(problem?.contains("the patients are stated by the array `patients` and ") == true, "\(problem ?? "")")
  }

  @Test(arguments: [(field, "the paths"), (column, "column person"), ("folder: .\n" + pattern, "{patient}_*")])
  func `account names the source, and three patients with their files`(yaml: String, source: String) throws {
    try withImages { folder in
      let prepared = try folder.prepare(yaml)
      let rows = prepared.account.rows.drop { $0.topic != "patient" }.prefix(4).map(\.text)
      let examples = ["p10: a/p10_0.png and a/p10_1.png", "p11: b/p11_0.png and b/p11_1.png"]
      #expect(rows == [source] + examples + ["p21: b/p21_0.png and b/p21_1.png"])
      #expect(prepared.summary.arePatientsStated)
    }
  }

  @Test func `unstated patients are split like none, but the summary tells them apart`() throws {
    try withImages { folder in
      let unstated = try folder.prepare("folder: .")
      let none = try folder.prepare("folder: .\npatients: none")
      #expect(unstated.names == none.names && unstated.dividedCount { $0.prefix(5) } > 0)
      #expect(!unstated.summary.arePatientsStated && none.summary.arePatientsStated)
      #expect(unstated.account.rows.contains(.init("patient", "not stated: each file counts as one patient")))
      #expect(none.account.rows.contains(.init("patient", "none: each file counts as one patient")))
    }
  }

  @Test func `warning for unstated patients is serious, and names the option to add`() throws {
    let warning = try JSONDecoder().decode(
      DatasetWarning.self, from: JSONEncoder().encode(DatasetWarning.unstatedPatients))
    #expect(warning.canOverturnConclusion && warning.topic == .unstatedPatients)
    #expect(warning.problem.contains("`--patients PATTERN`") && warning.problem.contains("`--patients none`"))
  }

  @Test(arguments: ["images: '{split}/{label}/{patient}_*.png'", "folder: .\n" + pattern])
  func `stated patient in two given splits is an error`(yaml: String) throws {
    let paths = Self.paths.enumerated().map { "\($0 < 17 ? "train" : "test")/\($1)" }
    try ImageFolder.withNoise(paths) { folder in
      let problem = try #require(folder.message(yaml))
      #expect(problem.contains("images of patient `p18` are in several splits: test and training or validation"))
      #expect(folder.message("folder: .") == nil)
    }
  }

  /// Runs `body` with DICOM files, whose names suggest the same patients as those of the other tests.
  /// - Parameters:
  ///   - parent: returns the folder of a file's class folder, with a trailing slash.
  ///   - id: returns the PatientID of a file.
  private func withHeaders(
    in parent: (Int) -> String = { _ in "" }, id: (Int) -> String, check: (ImageFolder) throws -> Void
  ) throws {
    try ImageFolder.withNoise([]) { folder in
      for (number, path) in Self.paths.enumerated() {
        let name = parent(number) + path.replacing(".png", with: ".dcm")
        try folder.write(noisyDICOM(seed: number, patient: id(number)), to: name)
      }
      try check(folder)
    }
  }

  @Test func `DICOM headers are the source if nothing is stated, and their IDs are not shown`() throws {
    try withHeaders {
      "SECRET\($0 / 2)"
    } check: { folder in
      let prepared = try folder.prepareByConvention()
      #expect(prepared.account.size == "24 images of 12 patients" && prepared.dividedCount { $0.prefix(5) } == 0)
      #expect(prepared.summary.arePatientsStated && !prepared.hasWarning("DICOM"))
      let rows = prepared.account.rows.drop { $0.topic != "patient" }.prefix(2).map(\.text)
      #expect(rows == ["the DICOM headers", "one patient: a/p10_0.dcm and a/p10_1.dcm"])
      #expect(!String(decoding: prepared.file, as: UTF8.self).lowercased().contains("secret"))
    }
  }

  @Test(arguments: ["", "Anonymous"]) func `DICOM headers that are all alike state no patients`(id: String) throws {
    try withHeaders { _ in
      id
    } check: { folder in
      let prepared = try folder.prepareByConvention()
      #expect(prepared.account.size == "24 images" && !prepared.summary.arePatientsStated)
    }
  }

  @Test func `DICOM files without a patient are counted`() throws {
    try withHeaders {
      $0 < 4 ? "" : "id\($0 / 2)"
    } check: { folder in
      let prepared = try folder.prepareByConvention()
      #expect(prepared.account.size == "24 images of 14 patients" && !prepared.summary.arePatientsStated)
      #expect(prepared.seriousWarnings.contains("in their DICOM headers count as separate patients: 4."))
    }
  }

  @Test(arguments: [(pattern, 2, false), (pattern, 1, true), (pattern, 4, true), ("patients: none", 2, true)])
  func `DICOM headers that contradict the stated patients cause a warning, and change nothing`(
    line: String, filesPerID: Int, contradicts: Bool
  ) throws {
    let yaml = "folder: .\n\(line)"
    var expected: [DatasetSplit: [String]] = [:]
    try withHeaders(id: { _ in "" }, check: { expected = try $0.prepare(yaml).names })
    try withHeaders {
      "id\($0 / filesPerID)"
    } check: { folder in
      let prepared = try folder.prepare(yaml)
      #expect(prepared.seriousWarnings.contains("The DICOM headers contradict the stated patients") == contradicts)
      #expect(prepared.names == expected)
    }
  }

  @Test func `rare class needs patients in its DICOM headers too`() throws {
    try ImageFolder.withNoise([]) { folder in
      for number in 0..<60 {
        let file = noisyDICOM(seed: number, patient: number < 54 ? "id\(number)" : "")
        try folder.write(file, to: "\(number < 54 ? "a" : "b")/\(number).dcm")
      }
      #expect(try !folder.prepareByConvention().summary.arePatientsStated)
    }
  }

  @Test func `rare label needs patients in its DICOM headers, and counterexamples need none`() throws {
    try ImageFolder.withNoise([]) { folder in
      for number in 0..<212 {
        let name = number < 200 ? "\(number).dcm" : "extra/\(number % 2)/\(number).dcm"
        try folder.write(noisyDICOM(seed: number, patient: number < 184 ? "id\(number)" : ""), to: name)
      }
      try folder.write("image,rare,other", (0..<200).map { "\($0).dcm,\($0 < 184 ? 0 : 1),\($0 % 2)" }, to: "t.csv")
      var labels = try settings("table: t.csv\nlabels: [rare, other]", in: folder.url)
      labels.label = "rare"
      let ofLabel = try labels.prepare(seed: 1)
      #expect(!ofLabel.summary.arePatientsStated)
      try folder.write("image,label", (0..<184).map { "\($0).dcm,\($0 < 150 ? 0 : 1)" }, to: "t.csv")
      #expect(try folder.prepare("table: t.csv\ncounterexamples: extra").summary.arePatientsStated)
    }
  }

  @Test(arguments: [("{patient}.dcm", true), ("{patient}_*", false)])
  func `numbers that restart in each class are no patients`(pattern: String, isRefused: Bool) throws {
    try ImageFolder.withNoise([]) { folder in
      for number in 0..<48 {
        // The IDs are those of sites if the pattern is right.
        let name = isRefused ? "\(number % 24)" : "\(number / 2)_\(number % 2)"
        let file = noisyDICOM(seed: number, patient: "id\(number / (isRefused ? 4 : 24))")
        try folder.write(file, to: "\(number < 24 ? "a" : "b")/\(name).dcm")
      }
      let obstacle = try folder.prepare("folder: .\npatients: '\(pattern)'").summary.leakObstacle
      #expect((obstacle?.contains("a column `patient`") == true) == isRefused, "\(obstacle ?? "")")
    }
  }

  @Test func `copy takes its patient of the DICOM headers out of the test`() throws {
    let parent = { (number: Int) in number < 16 ? "train/" : "test/" }
    try withHeaders(in: parent) {
      "id\($0 / 2)"
    } check: { folder in
      let names = Self.paths[20...21].map { "test/" + $0.replacing("png", with: "dcm") }
      try folder.write(noisyDICOM(seed: 0, patient: "id10"), to: names[0])
      #expect(try folder.prepareByConvention().omitted.names.sorted() == names)
    }
  }

  @Test func `patient of the DICOM headers in two given splits is left out of the test`() throws {
    let parent = { (number: Int) in number < 17 ? "train/" : "test/" }
    try withHeaders(in: parent) {
      "id\($0 / 2)"
    } check: { folder in
      let prepared = try folder.prepareByConvention()
      #expect(prepared.hasWarning("1 image has a patient who is also in another split"))
      #expect(
        prepared.test.count == 6 && prepared.omitted.names == ["test/" + Self.paths[17].replacing("png", with: "dcm")])
    }
  }
}
