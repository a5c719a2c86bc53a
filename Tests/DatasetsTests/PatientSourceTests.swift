import DatasetSources
import Datasets
import Foundation
import Images
import StudyTestKit
import Testing

/// Images that any source calls one patient stay together. The datasets have 12 patients with two images each.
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

  @Test(arguments: [(field, "`{patient}` in the paths"), (column, "the column `person`")])
  func `none does not overrule a stated source`(yaml: String, source: String) throws {
    try withImages { folder in
      let problem = try #require(folder.message(yaml + "\npatients: none"))
      #expect(problem.contains("the patients are stated by \(source), and as `none`"), "\(problem)")
    }
  }

  /// The column joins the second image of every other patient with the first image of the next.
  @Test(arguments: [field + "\n" + column, column + "\n" + pattern])
  func `stated sources are joined, and each name still identifies its patient`(yaml: String) throws {
    try withImages { folder in
      let rows = Self.paths.enumerated().map { "\($1),\($1.prefix(1)),v\($0 % 4 == 2 ? $0 - 1 : $0)" }
      try folder.write("image,label,person", rows, to: "t.csv")
      let prepared = try folder.prepare(yaml)
      #expect(prepared.account.size == "24 images of 6 patients")
      #expect(prepared.dividedCount { (Int($0.dropFirst(3).prefix(2)) ?? 0) / 2 } == 0)
      #expect(Set(prepared.sets.all.patientHashes.joined()).count == 12 + 18)
    }
  }

  @Test func `array of patients is a source too`() {
    let problem = message { _ = try DatasetLister(settings("npz: arrays/all.npz\npatients: none")).manifest() }
    #expect(problem?.contains("the patients are stated by the array `patients`, and ") == true, "\(problem ?? "")")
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

  @Test func `headers that a study ignores state no patients of a test set`() throws {
    try withHeaders {
      "S\($0 % 2)"
    } check: { folder in
      let settings = try settings("folder: .\npatients: none\nignore_dicom_patients: true", in: folder.url)
      let model = Preprocessing(settings, format: try settings.prepare(seed: 1).test.format)
      #expect(
        try ImageList(ExternalDataset(path: folder.url.path), for: model).obstacle?.contains("not stated") == true)
    }
  }

  @Test func `ID that joins many stated patients is named, with the field that ignores it`() throws {
    try ImageFolder.withNoise([]) { folder in
      for number in 0..<48 {
        let file = noisyDICOM(seed: number, patient: number < 12 ? "ANON" : "P\(number)")
        try folder.write(file, to: "\(number % 2)/p\(number)_0.dcm")
      }
      let texts = try folder.prepare("folder: .\n" + Self.pattern).summary.warnings.map(\.text)
      #expect(texts.contains { $0.contains(/join 12 patients into one.*ignore_dicom_patients/) }, "\(texts)")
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
      #expect(prepared.seriousWarnings.contains("count as separate patients: 4,"))
    }
  }

  @Test(arguments: [(pattern, 1, 12), (pattern, 4, 6), ("patients: none", 2, 12), ("patients: '{patient}.*'", 2, 12)])
  func `DICOM headers join the stated patients, unless they are ignored or the study has begun`(
    line: String, filesPerID: Int, patientCount: Int
  ) throws {
    let yaml = "folder: .\n\(line)"
    var unjoined: [DatasetSplit: [String]] = [:]
    try withHeaders(id: { _ in "" }, check: { unjoined = try $0.prepare(yaml).names })
    try withHeaders {
      "SECRET\($0 / filesPerID)"
    } check: { folder in
      let prepared = try folder.prepare(yaml)
      #expect(prepared.account.size == "24 images of \(patientCount) patients" && !prepared.hasWarning("DICOM"))
      #expect(prepared.dividedCount { (Self.paths.firstIndex(of: $0.dropLast(3) + "png") ?? 0) / filesPerID } == 0)
      #expect(!String(decoding: prepared.file, as: UTF8.self).lowercased().contains("secret"))
      #expect(try folder.prepare(yaml + "\nignore_dicom_patients: true").names == unjoined)
      var begun = try settings(yaml, in: folder.url)
      let stored = String(decoding: try JSONEncoder().encode(begun), as: UTF8.self).replacing(
        "headerPatients", with: "x")
      begun.keepPatients(of: try JSONDecoder().decode(DatasetSettings.self, from: Data(stored.utf8)))
      let kept = try begun.prepare(seed: 1)
      #expect(kept.names == unjoined && kept.hasWarning("DICOM headers are in several splits") == (filesPerID > 1))
    }
  }

  @Test(arguments: [("{site}", 12), ("*", 6)])
  func `DICOM headers join images only within a site`(field: String, count: Int) throws {
    try withHeaders {
      $0 < 12 ? "north/" : "south/"
    } id: {
      "id\($0 % 12 / 2)"
    } check: { folder throws in
      #expect(try folder.prepare("images: '\(field)/{label}/*.dcm'").account.size == "24 images of \(count) patients")
    }
  }

  @Test func `error of too few patients says how to ignore the DICOM headers`() throws {
    try withHeaders {
      "scanner\($0 % 2)"
    } check: { folder in
      #expect(folder.message("folder: .\n" + Self.pattern)?.contains("`ignore_dicom_patients: true`") == true)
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

  @Test(arguments: ["", "patients: none", "patients: '{patient}.*'"])
  func `patient of the DICOM headers in two given splits is left out of the test`(line: String) throws {
    let parent = { (number: Int) in number < 17 ? "train/" : "test/" }
    try withHeaders(in: parent) {
      "id\($0 / 2)"
    } check: { folder in
      let prepared = try folder.prepare("folder: .\n" + line)
      #expect(prepared.hasWarning("1 image has a patient who is also in another split"))
      #expect(
        prepared.test.count == 6 && prepared.omitted.names == ["test/" + Self.paths[17].replacing("png", with: "dcm")])
    }
  }
}
