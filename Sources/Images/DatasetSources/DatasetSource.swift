import Documents
import Files
import Foundation
import Images

/// The location and layout of a custom dataset.
package enum DatasetSource: Codable, Sendable, Equatable {
  case files(DatasetLayout)

  /// A NumPy archive, and the names of its arrays if they differ from the default names.
  case archive(path: String, names: ArrayNames)

  case arrays(ArrayNames)

  /// The layout of the files; `nil` for arrays.
  package var layout: DatasetLayout? { if case .files(let layout) = self { layout } else { nil } }

  /// The path in the study file, for errors.
  package var path: String {
    switch self {
    case .files(let layout): layout.path
    case .archive(let path, _): path
    case .arrays(let names): names.images ?? "images"
    }
  }

  /// The last path component, without the extension of a file.
  package var name: String {
    let url = URL(fileURLWithPath: path)
    return path == layout?.root ? url.lastPathComponent : url.deletingPathExtension().lastPathComponent
  }

  /// Exactly one of these fields is required. A table can also add to `images`.
  private static let sourceFields = [
    FieldDefinition(
      "images",
      """
      A [pattern](datasets.md#patterns) of the paths of the images, such as `"scans/{label}/{patient}_*.png"`, or a \
      list of patterns. Set one of `images`, `folder`, `table`, `npz`, `npy` and `acdc`.
      """),
    FieldDefinition("folder", "A [folder](datasets.md#folders) with a folder per class."),
    FieldDefinition(
      "table",
      """
      A [table](datasets.md#tables) with the columns `image` and `label`, and optionally others such as `mask` and \
      `patient`. Beside `images`, a table with further fields, such as a row per patient.
      """),
    FieldDefinition(
      "npz",
      """
      A file of NumPy with the arrays `images` (n x rows x columns, x 3 for color) and `labels`, and optionally \
      `masks`, `patients`, `split` and `groups`. Files of MedMNIST are read as they are.
      """),
    FieldDefinition("npy", "The same as separate files: `{images: a.npy, labels: b.npy, masks: c.npy}`."),
    FieldDefinition(
      "acdc",
      """
      A folder in the layout of the ACDC challenge: `patientNNN/Info.cfg`, `patientNNN_frameFF.nii.gz` and \
      `patientNNN_frameFF_gt.nii.gz`. If there are folders `training` and `testing`, the latter is the test set. The \
      views are `ED` and `ES`.
      """),
  ]

  static let fields =
    sourceFields + [FieldDefinition("arrays", "Other names of the arrays in `npz`: `{images: x, labels: y}`.")]
    + DatasetLayout.tableFields + DatasetLayout.maskFields

  package init(_ fields: DocumentFields, directory: URL?) throws {
    let sources = Self.sourceFields.names.filter { fields[$0] != nil && ($0 != "table" || fields["images"] == nil) }
    guard sources.count == 1, let name = sources.first else {
      throw fields.mapping.error(
        expected: "one of \(Self.sourceFields.names.map { "`\($0)`" }.list("and"))",
        found: sources.isEmpty ? "none" : sources.map { "`\($0)`" }.joined(separator: " and "))
    }
    let field = try fields.required(name)
    if name != "npz" { try fields["arrays"]?.reject("only `npz` has array names") }
    if name != "images", let masks = fields["masks"], masks.isPattern {
      try masks.reject("a pattern of masks needs one in `images`, with which it shares fields")
    }
    if name != "images" {
      try fields.reject(DatasetLayout.maskFields.names, "it needs patterns in `images` and `masks`")
      if name != "table" { try fields.reject(DatasetLayout.tableFields.names, "it describes a `table`") }
    }
    switch name {
    case "images", "table": self = .files(try DatasetLayout(fields, directory: directory))
    case "folder": self = .files(.folder(try field.path(directory, expected: "a directory", kind: .directory)))
    case "npz":
      let path = try field.path(directory, expected: "a NumPy archive (.npz)")
      var names = ArrayNames()
      if let arrays = fields["arrays"] {
        names = try ArrayNames(arrays) { try $0.text(expected: "an array name", where: isPath) }
      }
      self = .archive(path: path, names: names)
    case "npy":
      let names = try ArrayNames(field) { try $0.path(directory, expected: "a NumPy array (.npy)") }
      guard names.images != nil else { throw field.error("missing field `images`") }
      guard names.labels != nil else { throw field.error("missing field `labels`") }
      self = .arrays(names)
    default: self = .files(.acdc(try field.path(directory, expected: "a directory", kind: .directory)))
    }
  }
}

extension DatasetSettings {
  /// Lists the images of a study, with their classes and the splits that the dataset defines.
  package func manifest() throws -> DatasetManifest {
    var manifest = try labeledImages(patients: patients.patterns)
    try checkPatientPatterns(&manifest)
    if folds == .sites { manifest.entries.set(\.split, to: nil) }
    manifest.removeImagesOutsideSplits()
    manifest.assignMissingSplits()
    if let counterexampleFolder { try addCounterexamples(in: counterexampleFolder, to: &manifest) }
    return manifest
  }

  /// Lists the images that have a label, or all if masks define the classes.
  /// - Parameter patients: the patterns for images whose patient the layout does not name.
  package func labeledImages(patients: [WildcardPattern], option: PatientRule = .unstated) throws -> DatasetManifest {
    var manifest =
      switch source {
      case .files(let layout):
        try labeledImages(
          of: ImageLister(layout, patients: patients, option: option, classes: classes ?? [], needsLabels: true))
      case .archive(let path, let names): try NumPyLayout.manifest(archive: path, names: names)
      case .arrays(let names): try NumPyLayout.manifest(files: names)
      }
    if source.maskClass == nil { removeUnlabeledImages(from: &manifest) }
    return manifest
  }

  private func labeledImages(of lister: ImageLister) throws -> DatasetManifest {
    let layout = lister.layout
    var manifest = try lister.manifest()
    try layout.labelRule.requireLabel(in: manifest.entries, location: layout.path)
    if layout.isACDC { manifest.entries.removeAll { entry in !phases.contains { $0.rawValue == entry.view } } }
    if layout.hasClassFolders, let note = Self.note(onClassFoldersOf: manifest.entries) { manifest.notes.append(note) }
    guard !lister.hasClasses else {
      guard annotations != nil, maskFolder != nil else { return manifest }
      throw DatasetError(
        layout.path, "`label` defines the classes, and `masks` the masks. Remove `annotations`, which have no effect")
    }
    guard let annotations, lister.classCandidates.isEmpty, try addClasses(ofAnnotations: annotations, to: &manifest)
    else { throw lister.missingClassError }
    return manifest
  }

  /// Rejects patterns in `patients` that match no image, and counts the images without a patient.
  private func checkPatientPatterns(_ manifest: inout DatasetManifest) throws {
    let others = manifest.entries.filter { !$0.patient.isNamed }
    if others.count < manifest.entries.count {
      manifest.notes.add("Images without a patient each count as one", others.map(\.name), kind: .remark)
    } else if let first = others.first, let pattern = patients.patterns.first {
      throw DatasetError(
        source.path,
        "`patients`: \(quoted(pattern.text)) does not match the end of \(quoted(first.path)), or of any path")
    }
  }

  private func addCounterexamples(in folder: String, to manifest: inout DatasetManifest) throws {
    guard group == nil, manifest.entries.allSatisfy({ $0.group == nil }) else {
      throw DatasetError(source.path, "the dataset has groups of its own; remove them, or `counterexamples`")
    }
    let names = Set(classes ?? manifest.entries.map(\.label))
    let added = try ImageLister(.folder(folder), patients: patients.patterns).manifest().entries.filter {
      classes == nil || names.contains($0.label)
    }
    let counts = Dictionary(grouping: added, by: \.label).mapValues(\.count)
    // Each fold of a cross-validation tests some of them.
    guard Set(counts.keys) == names, counts.values.allSatisfy({ $0 >= SplitFractions.minFolds }) else {
      let found = counts.sorted { $0.key < $1.key }.map { "\($0.value) of \(quoted($0.key))" }
      throw DatasetError(
        folder,
        expected: "at least \(SplitFractions.minFolds) images of each class: \(names.sorted().map(quoted).list("and"))",
        found: found.list("and"))
    }
    manifest.entries.set(\.group, to: CounterexampleGroup.ordinary.name)
    manifest.entries += added.map { entry in
      var entry = entry
      entry.name = "\(CounterexampleGroup.counterexamples.name)/\(entry.name)"
      entry.group = CounterexampleGroup.counterexamples.name
      entry.split = nil
      if !entry.patient.isNamed { entry.patient = .unknown(file: entry.name) }
      return entry
    }
  }
}

/// The names of the arrays in an archive (`nil` for the default), or the paths of arrays in files (`nil` for none).
/// `images` and `masks` are count x height x width, and images also x 1 or 3. The others are strings or integers.
package struct ArrayNames: Codable, Sendable, Equatable {
  package var images: String?
  package var labels: String?
  package var masks: String?
  package var patients: String?
  package var split: String?
  package var groups: String?

  package init() {}

  /// - Parameter name: parses the name or path of an array.
  package init(_ field: DocumentField, name: (DocumentField) throws -> String) throws {
    let fields = try field.fields(known: ["images", "labels", "masks", "patients", "split", "groups"])
    images = try fields["images"].map(name)
    labels = try fields["labels"].map(name)
    masks = try fields["masks"].map(name)
    patients = try fields["patients"].map(name)
    split = try fields["split"].map(name)
    groups = try fields["groups"].map(name)
  }
}

/// Whether text is not empty and has no null characters.
private func isPath(_ text: String) -> Bool {
  !text.isEmpty && !text.utf8.contains(0)
}

/// What a path in a study file has to lead to.
package enum PathKind: Sendable {
  case file, directory, fileOrDirectory
}

extension DocumentField {
  /// A path. If `directory` is set, the path is resolved against it and must exist.
  package func path(_ directory: URL?, expected: String, kind: PathKind = .file) throws -> String {
    let path = try text(expected: "the path of \(expected)", where: isPath)
    guard let directory else { return path }
    let expanded = UserDirectory.expandingTilde(in: path)
    let absolute = expanded.hasPrefix("/") ? URL(fileURLWithPath: expanded) : directory.appendingPathComponent(path)
    let url = absolute.standardizedFileURL
    let shown = Self.sanitized(url.path.unicodeScalars)
    guard let found = DatasetFolder.kind(of: url.path) else { throw error("file not found: \(shown)") }
    guard kind == .fileOrDirectory || kind == found else {
      throw error(expected: expected, found: "a \(found == .directory ? "directory" : "file") at \(shown)")
    }
    return url.path
  }
}
