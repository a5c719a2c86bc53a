import DatasetSources
import Datasets
import Foundation
import Images
import Testing

/// The patients and views of new files come from the model's patterns, from a table or from an option.
@Suite struct NewFileTests {
  private static let patients = LesionFolder.numbers.map { LesionFolder.path("kN", $0) }

  /// Runs `body` with an exported model of two views per patient. In `path`, `V` stands for the view.
  private func withModel(
    _ path: String, _ pattern: String, _ body: (LesionFolder, Preprocessing) throws -> Void
  ) throws {
    try LesionFolder.with { set in
      try writeViews(to: "old/\(path)", in: set)
      try body(set, ModelOfFiles("images: 'old/\(pattern)'", in: set.folder).preprocessing)
    }
  }

  private func writeViews(to path: String, in set: LesionFolder) throws {
    for view in ["a", "b"] {
      try set.write(images: path.replacing("V", with: view))
    }
  }

  private func read(
    _ paths: [String], in set: LesionFolder, _ model: Preprocessing, _ rule: PatientRule = .unstated
  ) throws -> (images: ImageDataset, omissions: [String]) {
    let list = try ImageList(paths: paths.map { "\(set.url.path)/\($0)" }, patients: rule, for: model)
    return (try model.read(list).images, list.omissions.map(\.text))
  }

  private func expectViews(_ images: ImageDataset, sourceLocation: SourceLocation = #_sourceLocation) {
    let found = zip(images.patientNames, images.viewNames).map { "\($0) \($1)" }.sorted()
    #expect(found == Self.patients.flatMap { ["\($0) a", "\($0) b"] }, sourceLocation: sourceLocation)
  }

  @Test(arguments: [
    ("C/kN_V.png", "{label}/{patient}_{view}.png", ["kN_V.png", "C/kN_V.png", "2024/may/kN_V.bmp"]),
    ("kN_C_V.png", "{patient}_{label}_{view}.png", ["kN_V.png", "kN_C_V.png"]),
    ("kN/C/V.png", "{patient}/{label}/{view}.png", ["kN/V.png", "kN/C/V.png"]),
    ("C/kN/V/scan/1.png", "{label}/{patient}/{view}/*", ["kN/V/scan/1.png", "batch/kN/V/x/1.png"]),
  ])
  func `files keep their patients and views with or without their labels`(
    path: String, pattern: String, newPaths: [String]
  ) throws {
    try withModel(path, pattern) { set, model in
      for (number, newPath) in newPaths.enumerated() {
        try writeViews(to: "new\(number)/\(newPath)", in: set)
        expectViews(try read(["new\(number)"], in: set, model).images)
      }
    }
  }

  @Test func `stray file is named and classified on its own, and the others keep their patients`() throws {
    try withModel("C/kN_V.png", "{label}/{patient}_{view}.png") { set, model in
      try set.write(images: "first/kN_a.png")
      try set.write(images: "second/kN_b.png")
      try set.writeImage(0, to: "first/overview.png")
      let (images, omissions) = try read(["first", "second"], in: set, model)
      let stray = try #require(images.names.firstIndex { $0.hasSuffix("overview.png") })
      expectViews(images.subset(images.names.indices.filter { $0 != stray }))
      #expect(images.imagesByPatient.count == 13)
      let note = "Files without a stated patient are classified one by one: 1, such as `"
      #expect(omissions.count == 1 && omissions[0].hasPrefix(note), "\(omissions)")
    }
  }

  @Test func `test set without a class of the model names its own`() throws {
    try withModel("C/kN_V.png", "{label}/{patient}_{view}.png") { set, model in
      for name in ["new/cat/k1_a.png", "new/dog/k2_a.png"] { try set.writeImage(0, to: name) }
      let error = message { _ = try ImageList(ExternalDataset(path: set.url.path + "/new"), for: model) }
      #expect(error?.contains("found `cat`, `dog`") == true, "\(error ?? "")")
    }
  }

  @Test func `files without patients are classified one by one, and patients without views are refused`() throws {
    try withModel("C/kN_V.png", "{label}/{patient}_{view}.png") { set, model in
      try writeViews(to: "new/C/V-kN.png", in: set)
      let external = ExternalDataset(path: set.url.path + "/new")
      let unnamed = try read(["new"], in: set, model)
      #expect(unnamed.images.imagesByPatient.count == 24)
      for notes in [unnamed.omissions, try ImageList(external, for: model).omissions.map(\.text)] {
        #expect(notes.count == 1 && notes[0].contains("one by one: 24") && notes[0].contains("--patients"), "\(notes)")
      }
      let noViews = message { _ = try read(["new"], in: set, model, PatientRule("*-{patient}.*")) }
      #expect(noViews?.contains("the model needs the views `a` and `b`") == true, "\(noViews ?? "")")

      expectViews(try read(["new"], in: set, model, PatientRule("{view}-{patient}.*")).images)
      var described = external
      described.patients = try PatientRule("{view}-{patient}.*")
      expectViews(try model.labeledImages(of: described))
      let rows = LesionFolder.numbers.map { LesionFolder.path("C/b-kN.png,kN,b", $0) }
      try set.writeTable(header: "image,patient,view", row: "C/a-kN.png,kN,a", more: rows, to: "new/list.csv")
      expectViews(try read(["new/list.csv"], in: set, model).images)
      #expect(try read(["new"], in: set, model, .eachFile).images.patientNames == [])
      #expect(try read(["new/benign/a-k100.png"], in: set, model).images.count == 1)
    }
  }

  @Test func `patient that a table states may have any number of files`() throws {
    try withModel("C/kN/V.png", "{label}/{patient}/{view}.png") { set, model in
      try set.write(images: "new/k1/N.png")
      try set.writeTable(header: "image,patient,view", row: "k1/N.png,k1,a", to: "new/list.csv")
      #expect(try read(["new/list.csv"], in: set, model).images.imagesByPatient.map(\.count) == [12])
    }
  }

  @Test(arguments: ["{label}/{patient}.png", "{label}/{patient}/*"])
  func `names of the folder and of those above it never make files one patient`(pattern: String) throws {
    try LesionFolder.with { set in
      try set.write(images: pattern.hasSuffix("*") ? "old/C/kN/1.png" : "old/C/kN.png")
      let model = try ModelOfFiles("images: 'old/\(pattern)'", in: set.folder).preprocessing
      for folder in ["study2", "patient7/three"] {
        try set.write(images: "\(folder)/scan_N.png")
        #expect(try read([folder], in: set, model).images.imagesByPatient.count == 12)
      }
    }
  }

  @Test func `pattern of the model that merges patients is refused, and an option has precedence over it`() throws {
    try withModel("C/kN_V.png", "{label}/{patient}_*.png") { set, model in
      try set.write(images: "new/C/scan_kN.png")
      var external = ExternalDataset(path: set.url.path + "/new")
      let errors = [
        message { _ = try read(["new"], in: set, model) }, message { _ = try ImageList(external, for: model) },
      ]
      #expect(errors.allSatisfy { $0?.contains("12 files such as") == true }, "\(errors)")
      external.patients = try PatientRule("*_{patient}.*")
      #expect(try model.labeledImages(of: external).patientNames.sorted() == Self.patients)
      external.patients = .eachFile
      #expect(try ImageList(external, for: model).patientCount == 0)
    }
  }

  @Test func `cells that stand for a missing value name no patient`() throws {
    try LesionFolder.with { set in
      try set.write(images: "N.png")
      let rows = LesionFolder.numbers.map { LesionFolder.path("N.png,C,", $0) + ($0 < 4 ? "NA" : "p\($0)") }
      try set.folder.write((["image,label,patient"] + rows).joined(separator: "\n"), to: "list.csv")
      #expect(
        try set.folder.prepare("table: list.csv").hasWarning("Images without a patient count as separate patients: 4"))
    }
  }

  @Test func `row of a table whose image is absent is an unusable file`() throws {
    try withModel("C/kN_V.png", "{label}/{patient}_{view}.png") { set, model in
      let absolute = LesionFolder.numbers.map { set.url.path + LesionFolder.path("/old/C/kN_b.png", $0) }
      try set.writeTable(header: "image", row: "../old/C/kN_a.png", more: absolute + ["gone.png"], to: "new/list.csv")
      let list = try ImageList(paths: [set.url.path + "/new/list.csv"], for: model)
      #expect(list.unusableFiles.map(\.name) == ["gone.png"] && list.omissions == [])
      expectViews(try model.read(list).images)
    }
  }

  @Test func `array with too many values is refused by its header`() throws {
    try inTemporaryDirectory { url in
      let folder = try ImageFolder(url, (0..<6).map { "scans/\($0 % 2)/\($0).png" })
      let preprocessing = try ModelOfFiles("folder: scans", in: folder).preprocessing
      let header = NumPyWriter.npy(shape: [17_000, 17_000], type: "|u1", Data())
      try folder.write(header, to: "large.npy")
      let large = url.appending(path: "large.npy")
      try #require(truncate(large.path, header.count + 17_000 * 17_000) == 0)
      let errors = [
        message { _ = try preprocessing.images(files: [large], masks: []) },
        message { _ = try preprocessing.images(files: [url.appending(path: "scans/0/0.png")], masks: [large]) },
      ]
      #expect(errors.allSatisfy { $0?.contains("found the shape (17000, 17000); reduce it") == true }, "\(errors)")
    }
  }
}
