import DatasetSources
import Documents
import Files
import Foundation

/// The files that a trained model is asked to classify, before their pixels are read.
package struct ImageList {
  private(set) var entries: [ManifestEntry] = []

  /// Messages that say how many images were left out and why, and which different names were treated as one patient.
  package private(set) var omissions: [DatasetMessage] = []

  /// The `omissions` that count the rows of a table whose images do not exist.
  package private(set) var absentImages: [DatasetMessage] = []

  /// The images that are known to be unusable without reading them. They have no entry, and are in no chunk.
  package private(set) var unusableFiles: [UnusableFile] = []

  /// The layout in which the images of an external test set were found; `nil` for other lists.
  package private(set) var layout: DatasetLayout?

  /// The labels of an external test set for multi-label models; empty for other lists.
  package private(set) var labels: [String] = []

  /// The file of each row of the input, in its order: of a table's row, of an argument, or of an image in a folder.
  package private(set) var inputNames: [String] = []

  /// The patients that a column of a table states.
  private var tablePatients: Set<Patient> = []

  /// Whether the IDs in DICOM headers identify the patients of the training images.
  private(set) var heedsHeaders = false

  /// Why an external test set gives no valid results until the user says more about it; `nil` if it does.
  package private(set) var obstacle: String?

  enum Purpose {
    /// The entries have ground-truth classes. Images that a table lists may be missing.
    case test

    /// The entries have no classes, and a prediction is expected for every listed file.
    case prediction
  }

  let purpose: Purpose

  /// The number of entries. Each is a file, a table row, or an image in an array.
  package var count: Int { entries.count }

  /// The number of patients whom a pattern or a table names.
  package var patientCount: Int { Set(entries.compactMap(\.patient.name)).count }

  /// A line for each of three patients with their files; empty if no patient has several.
  package var patientExamples: [String] {
    patientCount < entries.count(where: \.patient.isNamed)
      ? PatientExamples(entries.map { ($0.patient, $0.name) }).lines : []
  }

  /// Returns a list with a subset of the entries.
  /// - Parameter choose: receives a class number for each entry, and returns the indices of the entries to keep.
  package func sample(by choose: (_ classes: [Int]) -> [Int]) -> ImageList {
    let numbers = Dictionary(uniqueKeysWithValues: zip(entries.map(\.label).uniqued(), 0...))
    var sample = self
    sample.entries = choose(entries.map { numbers[$0.label, default: 0] }).map { entries[$0] }
    return sample
  }

  /// Lists the images of an external test set that have one of the model's classes.
  /// - Parameter warn: receives a line for each class whose name is spelled differently.
  /// - Throws: `DatasetError` if there are none, or if the model needs their views and cannot get them.
  package init(_ dataset: ExternalDataset, for preprocessing: Preprocessing, warn: (String) -> Void = { _ in }) throws {
    purpose = .test
    let manifest = try dataset.manifest(for: preprocessing)
    layout = manifest.foundLayout
    labels = manifest.labels
    add(manifest)
    if preprocessing.settings.labelPolicy == nil {
      keepImages(of: preprocessing.format.classes, in: dataset, warn: warn)
    }
    try findPatients(dataset.patients, dataset.headerPatients, preprocessing, location: dataset.path)
    guard dataset.headerPatients != nil else { return }
    let doubt = manifest.notes(ofKinds: .contradiction).first
    let place = """
       A test set has no `data`: give fields about labels in --label-rules or in `label_rules` of `external`, patterns \
      in --images, or correct its files
      """
    obstacle = doubt.map { $0.text + place }
    // Headers that meant nothing in the study may mean nothing here.
    let trustsHeaders = preprocessing.settings.headerPatients != .ignored
    func isUnknown(_ entry: ManifestEntry) -> Bool {
      trustsHeaders ? !entry.patient.isNamed : !entry.patient.isStated && entry.patientAliases.isEmpty
    }
    guard doubt == nil, dataset.patients != .eachFile, entries.exceedsTenth(ofClass: \.label, where: isUnknown) else {
      return
    }
    let names = entries.filter(isUnknown).prefix(3).map { quoted($0.name) }.joined(separator: ", ")
    let fix =
      entries.contains(where: \.patient.isStated)
      ? "Give each image a patient, which can be one of its own"
      : """
      Add a column `patient`, or --patients with a pattern such as '{patient}_*'. If each file is another patient, add \
      --patients none. In a study file, write `external: {root: PATH, patients: none}`
      """
    obstacle = """
      the patients of \(names), … are not stated, and results seem too certain if a patient has several images. \(fix)
      """
  }

  private mutating func keepImages(of classes: [String], in dataset: ExternalDataset, warn: (String) -> Void) {
    let unknown = Dictionary(grouping: entries.map(\.label).filter { !classes.contains($0) }, by: \.self)
    for (label, members) in unknown.sorted(by: { $0.key < $1.key }) {
      let count = members.count.counted("image")
      let images = "\(count) of the class \(quoted(label))"
      guard let name = ClassName.matching(label, among: classes) else {
        let nearest = SpellingSuggestion.nearest(to: label, among: classes).map { " (it knows \(quoted($0)))" }
        // A folder that is no class may be named after a patient.
        omissions.append(
          DatasetMessage(
            "Left out \(images), which the model does not know\(nearest ?? "").",
            withoutNames: "Left out \(count) of a class that the model does not know."))
        continue
      }
      warn("\(dataset.path): \(images) are treated as \(quoted(name))")
      entries.set(\.label, to: name) { $0.label == label }
    }
    entries.removeAll { !classes.contains($0.label) }
  }

  /// Lists images without labels. Their names are their paths as given.
  /// - Parameters:
  ///   - paths: files of any format that a dataset can have, folders, and tables.
  ///   - masks: a file per image, or none. They replace the masks that tables list and folders contain.
  ///   - patients: finds patients and views at the ends of the paths, in place of the patterns of the model.
  /// - Throws: `DatasetError` if the model needs views and cannot get them.
  package init(
    paths: [String], masks: [String] = [], patients: PatientRule = .unstated, for preprocessing: Preprocessing
  ) throws {
    purpose = .prediction
    let patterns = preprocessing.patientPatterns
    var rest = paths[...]
    while let path = rest.first {
      // Neighboring files are listed together, since they may be the slices of a volume.
      let files = Array(rest.prefix { PathKind(of: $0) != .directory && !CSVTable.hasTableExtension($0) })
      rest = rest.dropFirst(max(files.count, 1))
      if !files.isEmpty {
        add(try ImageListing(files: files).manifest(patients: patients, defaultPatterns: patterns))
      } else if PathKind(of: path) == .directory {
        let folder = path.withoutTrailingSlash
        let layout = preprocessing.layout(ofMetadataIn: folder)?.withoutLabels ?? .allImages(in: folder)
        let listing = try ImageListing(layout)
        var manifest = try listing.manifest(patients: patients, defaultPatterns: patterns)
        manifest.countUnlistedImages(of: listing)
        if !layout.isTableOnly, let masks = preprocessing.settings.source.layout?.masks {
          manifest.removeMasks(matching: masks)
        }
        add(manifest, in: path)
      } else {
        var layout = preprocessing.layout(ofTable: path).withoutLabels
        layout.followsLinks = true
        add(try ImageListing(layout).manifest(patients: patients, defaultPatterns: patterns), in: layout.root)
      }
    }
    // A patient may have files in several of the paths.
    omissions += entries.mergePatients().map(\.message)
    guard masks.isEmpty || masks.count == entries.count else {
      throw HeatsweepError("--mask: expected one per image, found \(masks.count) for \(entries.count)")
    }
    for (index, mask) in masks.map({ URL(filePath: $0) }).enumerated() {
      entries[index].mask = .pixels(PixelSource(file: mask) ?? .image(mask))
    }
    let files = entries
    entries = []
    for file in files {
      do {
        entries += try file.unstacked(for: preprocessing.settings.source)
      } catch {
        unusableFiles.append(try UnusableFile(file.name, error))
      }
    }
    try findPatients(patients, nil, preprocessing, location: paths.prefix(3).joined(separator: ", "))
  }

  private init(_ entries: [ManifestEntry], purpose: Purpose) {
    self.entries = entries
    self.purpose = purpose
  }

  /// Divides the list into chunks of about `size` entries, to limit memory use. All entries of a patient are in the
  /// same chunk.
  package func chunks(ofSize size: Int) -> [ImageList] {
    let lastIndices = Dictionary(entries.enumerated().map { ($1.patient, $0) }) { $1 }
    var chunks: [ImageList] = []
    var start = 0
    var lastNeeded = 0
    for (index, entry) in entries.enumerated() {
      lastNeeded = max(lastNeeded, lastIndices[entry.patient] ?? index)
      guard index == lastNeeded, index + 1 - start >= size || index + 1 == entries.count else { continue }
      chunks.append(ImageList(Array(entries[start...index]), purpose: purpose))
      start = index + 1
    }
    return chunks
  }

  /// Removes the masks, so that they are not read.
  package mutating func removeMasks() {
    entries.set(\.mask, to: nil)
  }

  /// - Parameter folder: the prefix for the names of the images.
  private mutating func add(_ manifest: DatasetManifest, in folder: String = "") {
    let prefix = folder.isEmpty || folder.hasSuffix("/") ? folder : folder + "/"
    unusableFiles += manifest.unusableFiles
    switch purpose {
    case .test:
      omissions += manifest.notes(ofKinds: .omission, .missingImages, .unused, .warning, .contradiction)
      absentImages += manifest.notes(ofKinds: .missingImages)
    case .prediction:
      omissions += manifest.notes(ofKinds: .omission, .warning)
      unusableFiles += manifest.missingFiles
    }
    omissions += manifest.notes(ofKinds: .mergedPatients)
    if manifest.columnNames.patient != nil { tablePatients.formUnion(manifest.entries.map(\.patient)) }
    let firstRow = inputNames.count
    let names = manifest.rowNames.isEmpty ? manifest.entries.map(\.name) : manifest.rowNames
    inputNames += names.map { $0.hasPrefix("/") ? $0 : prefix + $0 }
    entries += manifest.entries.enumerated().map { index, listed in
      var entry = listed
      entry.inputRows = (manifest.rowNames.isEmpty ? [index] : listed.inputRows).map { firstRow + $0 }
      if !listed.name.hasPrefix("/") { entry.name = prefix + listed.name }
      if let volume = listed.position?.volume { entry.position?.volume = prefix + volume }
      if !listed.patient.isNamed { entry.patient = .unknown(file: entry.position?.volume ?? entry.name) }
      return entry
    }
  }

  /// Joins the patients by the DICOM headers, and checks them.
  /// - Parameter headers: `nil` to use the headers only if nothing else states the patients, as predictions do.
  private mutating func findPatients(
    _ rule: PatientRule, _ headers: HeaderPatients?, _ model: Preprocessing, location: String
  ) throws {
    let areNamed = entries.contains(where: \.patient.isNamed)
    if let pattern = rule.patterns.first, let first = entries.first, !areNamed, entries.allSatisfy({ $0.view == nil }) {
      throw DatasetError(
        location, "the pattern \(quoted(pattern.text)) does not match the end of \(quoted(first.path))")
    }
    heedsHeaders = headers.map { $0 == .joined } ?? (rule != .eachFile)
    let wereUnused = model.settings.patients == .eachFile || model.settings.headerPatients == .ignored
    if headers == .joined || headers == nil && rule == .unstated && !areNamed && !wereUnused {
      let found = GroupedImages.headers(of: entries.map { $0.pixels.isDICOM ? $0.pixels.files.first : nil })
      let hasSites = headers != nil || purpose == .prediction
      let joined = JoinedPatients(
        zip(entries, found).map { ($0.patient, $0.name, hasSites ? $0.site : nil, $1?.patient ?? "") })
      for (index, patient) in joined.patients.enumerated() {
        entries[index].patientAliases += [entries[index].patient.statedName].compactMap(\.self)
        entries[index].patient = patient
      }
    }
    if rule != .eachFile { try checkPatients(rule, model, location: location) }
  }

  /// Checks that the images have the views that the model needs, and notes the files without a patient.
  private mutating func checkPatients(_ rule: PatientRule, _ model: Preprocessing, location: String) throws {
    let needs = model.format.patients
    if let problem = needs.missingViewsProblem(in: entries)
      ?? (rule == .unstated ? model.mergingProblem(in: entries.filter { !tablePatients.contains($0.patient) }) : nil)
    {
      throw DatasetError(location, problem)
    }
    let unnamed = entries.filter { !$0.patient.isNamed }.uniqued(by: \.pixels)
    let hasLooseSlices = model.format.hasVolumes && unnamed.contains { !$0.pixels.isVolume && $0.position == nil }
    // A single file has nothing to be combined with.
    guard let example = unnamed.first, Set(entries.map(\.pixels)).count > 1,
      needs.isRequired || hasLooseSlices || entries.contains(where: \.patient.isNamed)
    else { return }
    let advice = ". To classify patients by all their files, state them with --patients, or in a column `patient`."
    omissions.append(
      DatasetMessage(
        "Files without a stated patient are classified one by one: \(unnamed.count)", suchAs: quoted(example.name),
        advice))
  }
}

extension DatasetManifest {
  /// Leaves out the files that are named like the masks of the training images, unless all are.
  fileprivate mutating func removeMasks(matching pattern: WildcardPattern) {
    let matches = pattern.values(atEndOf: entries.map(\.path))
    let masks = Set(zip(entries, matches).filter { $1 != nil }.map(\.0.name))
    guard masks.count < entries.count else { return }
    entries.removeAll { masks.contains($0.name) }
    notes.add(.omission, "Left out files that match the pattern in `masks` of the model", files: masks.sorted())
  }
}
