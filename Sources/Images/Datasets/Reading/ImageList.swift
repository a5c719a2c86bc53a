import DatasetSources
import Documents
import Files
import Foundation
import Images

/// The files that a trained model is asked to classify, before their pixels are read.
package struct ImageList {
  private(set) var entries: [ManifestEntry]

  /// A sentence for each reason for which images were not listed, with their number.
  package private(set) var omissions: [String] = []

  /// The images that are known to be unusable without reading them. They have no entry, and are in no chunk.
  package private(set) var unusableFiles: [UnusableFile] = []

  /// The pattern that has found patients or views in the paths; `nil` if none has.
  package private(set) var pattern: WildcardPattern?

  /// Whether the entries have their true classes.
  let hasLabels: Bool

  /// The number of files, of rows of tables, and of images in arrays.
  package var count: Int { entries.count }

  /// Lists the images of an external test set that have one of the model's classes.
  /// - Parameter warn: receives a line for each class whose name is spelled differently.
  package init(_ dataset: ExternalDataset, for preprocessing: Preprocessing, warn: (String) -> Void = { _ in }) throws {
    let classes = preprocessing.format.classes
    let manifest = try ExternalLayout(dataset: dataset, classes: classes, training: preprocessing.settings).manifest()
    entries = manifest.entries
    omissions = manifest.omissionNotes
    unusableFiles = manifest.unusableFiles
    hasLabels = true
    let unknown = Dictionary(grouping: entries.indices.filter { !classes.contains(entries[$0].label) }) {
      entries[$0].label
    }
    for (label, indices) in unknown.sorted(by: { $0.key < $1.key }) {
      let images = "\(indices.count.counted("image")) of the class \(quoted(label))"
      guard let name = ExternalLayout.className(spelled: label, among: classes) else {
        let nearest = SpellingSuggestion.nearest(to: label, among: classes).map { " (it knows \(quoted($0)))" }
        omissions.append("Left out \(images), which the model does not know\(nearest ?? "").")
        continue
      }
      warn("\(dataset.path): \(images) are treated as \(quoted(name))")
      for index in indices {
        entries[index].label = name
      }
    }
    entries.removeAll { !classes.contains($0.label) }
    if preprocessing.settings.recognizesPatients { recognizePatients() }
  }

  /// Lists images without labels. Their names are their paths as given.
  /// - Parameters:
  ///   - paths: files of any format that a dataset can have, folders, and tables.
  ///   - masks: a file per image, or none. They replace the masks that tables list and folders contain.
  ///   - pattern: finds patients and views at the ends of the paths; `nil` to use the pattern of the training images,
  ///     if it fits all paths below the given folders.
  package init(
    paths: [String], masks: [String] = [], pattern: WildcardPattern? = nil, for preprocessing: Preprocessing
  ) throws {
    entries = []
    hasLabels = false
    for path in paths {
      var isFolder: ObjCBool = false
      if FileManager.default.fileExists(atPath: path, isDirectory: &isFolder), isFolder.boolValue {
        try addFolder(path)
      } else if TableSuggestion.isTable(path) {
        try addTable(path, preprocessing)
      } else {
        entries.append(Self.entry(path))
      }
    }
    guard masks.isEmpty || masks.count == entries.count else {
      throw HeatsweepError("--mask: expected one per image, found \(masks.count) for \(entries.count)")
    }
    for (index, mask) in masks.enumerated() {
      entries[index].mask = .pixels(Self.source(mask))
    }
    let arrayNames = preprocessing.settings.source.arrayNames
    let files = entries
    entries = []
    for file in files {
      do {
        entries += try Self.images(in: file, arrayNames)
      } catch {
        unusableFiles.append(try UnusableFile(file.name, error))
      }
    }
    if let pattern {
      if let path = assignFields(by: pattern, paths: entries.map(Self.path)) {
        throw HeatsweepError("--pattern: \(quoted(pattern.text)) does not match the end of \(quoted(path))")
      }
    } else if case .patterns(let source) = preprocessing.settings.source, !entries.contains(where: \.patient.isNamed) {
      let folders = paths.map { $0.hasSuffix("/") ? $0 : $0 + "/" }
      let relative = entries.map(Self.path).map { path in
        folders.first(where: path.hasPrefix).map { String(path.dropFirst($0.count)) } ?? path
      }
      _ = assignFields(by: source.images.withoutFolder, paths: relative)
    }
    if preprocessing.settings.recognizesPatients { recognizePatients() }
  }

  private init(_ entries: [ManifestEntry], hasLabels: Bool) {
    self.entries = entries
    self.hasLabels = hasLabels
  }

  /// Divides the list into parts of about `size` entries, which bound the memory. No patient is in two parts.
  package func chunks(ofSize size: Int) -> [ImageList] {
    let lastIndices = Dictionary(entries.enumerated().map { ($1.patient, $0) }) { $1 }
    var chunks: [ImageList] = []
    var start = 0
    var lastNeeded = 0
    for (index, entry) in entries.enumerated() {
      lastNeeded = max(lastNeeded, lastIndices[entry.patient] ?? index)
      guard index == lastNeeded, index + 1 - start >= size || index + 1 == entries.count else { continue }
      chunks.append(ImageList(Array(entries[start...index]), hasLabels: hasLabels))
      start = index + 1
    }
    return chunks
  }

  /// Removes the masks, so that they are not read.
  package mutating func removeMasks() {
    for index in entries.indices {
      entries[index].mask = nil
    }
  }

  private mutating func addFolder(_ path: String) throws {
    let folder = path.hasSuffix("/") ? path : path + "/"
    let manifest = try DatasetManifest(unlabeledImagesIn: path)
    omissions += manifest.omissionNotes
    unusableFiles += manifest.unusableFiles
    entries += manifest.entries.map { listed in
      var entry = listed
      entry.name = folder + listed.name
      entry.patient = .unknown(file: entry.name)
      return entry
    }
  }

  /// The table needs no labels. Its columns have their default names, or those in the table of the training images.
  private mutating func addTable(_ path: String, _ preprocessing: Preprocessing) throws {
    let table = try CSVTable(path: path)

    func index(of column: TableFormat.Column) -> Int? {
      table.columns.firstIndex(of: preprocessing.name(of: column)) ?? table.columns.firstIndex(of: column.rawValue)
    }

    let imageColumn = try index(of: .image) ?? table.index(ofColumn: "image")
    let maskColumn = index(of: .mask)
    let sliceColumn = index(of: .slice)
    let patientColumn = index(of: .patient)
    let viewColumn = index(of: .view) ?? table.columns.firstIndex(of: "phase")
    let folder = path.lastIndex(of: "/").map { String(path[...$0]) } ?? ""

    func located(_ file: String) -> String {
      file.hasPrefix("/") ? file : folder + file
    }

    for row in table.rows where !row.cells.allSatisfy(\.isEmpty) {
      func cell(_ column: Int?) -> String? {
        let text = column.map { row.cells[$0].trimmingCharacters(in: .whitespaces) }
        return text == "" ? nil : text
      }

      var entry = Self.entry(located(cell(imageColumn) ?? ""))
      do {
        entry.pixels = try PixelSource(seriesIn: entry.name) ?? entry.pixels
      } catch {
        unusableFiles.append(try UnusableFile(entry.name, error))
        continue
      }
      entry.mask = cell(maskColumn).map { .pixels(Self.source(located($0))) }
      entry.patient = cell(patientColumn).map(Patient.named) ?? entry.patient
      entry.view = cell(viewColumn)
      if let text = cell(sliceColumn) {
        guard let slice = Int(text), slice >= 0 else {
          throw DatasetError("\(path) line \(row.line)", expected: "a slice number from 0", found: quoted(text))
        }
        entry.slice = slice
      }
      entries.append(entry)
    }
  }

  private static func entry(_ path: String) -> ManifestEntry {
    ManifestEntry(
      pixels: source(path), mask: nil, label: "", patient: .unknown(file: path), split: nil, location: path, name: path)
  }

  /// A file of an unknown type is left to the decoder of images, which names the problem when it is read.
  private static func source(_ path: String) -> PixelSource {
    let file = URL(filePath: path)
    return file.pathExtension.lowercased() == "npz" ? .array(file) : PixelSource(file: file) ?? .image(file)
  }

  /// Returns the entry, or one for each image if it is an array of images.
  private static func images(in entry: ManifestEntry, _ names: ArrayNames) throws -> [ManifestEntry] {
    guard let images = try stack(entry.pixels, name: names.images ?? "images", allowsColor: true) else {
      return [entry]
    }
    var masks: ImageArray?
    if case .pixels(let source)? = entry.mask {
      masks = try stack(source, name: names.masks ?? "masks", allowsColor: false)
      guard masks?.count == images.count else {
        throw DatasetError(entry.location, expected: "\(images.count) masks", found: "\(masks?.count ?? 1)")
          .caused(by: .maskSize)
      }
    }
    return (0..<images.count).map { index in
      var image = entry
      image.pixels = .arrayEntry(images, index: index)
      image.mask = masks.map { .pixels(.arrayEntry($0, index: index)) }
      image.name = images.count == 1 ? entry.name : "\(entry.name)[\(index)]"
      if !entry.patient.isNamed { image.patient = .unknown(file: image.name) }
      return image
    }
  }

  /// Returns the array of images in a file, which has a name in archives; `nil` if the file has a single image.
  private static func stack(_ source: PixelSource, name: String, allowsColor: Bool) throws -> ImageArray? {
    guard case .array(let file) = source else { return nil }
    guard file.pathExtension.lowercased() != "npz" else {
      let array = try withErrorLocation(file.path) { try NumPyArchive(contentsOf: file).array(name) }
      return try ImageArray(array, location: file.path, allowsColor: allowsColor)
    }
    // The reader reports a damaged file, and continues with the others.
    guard let array = try? NumPyArray(contentsOf: file), array.shape.count >= 3 else { return nil }
    let hasChannels = array.shape.count == 3 && allowsColor && [1, 3].contains(array.shape[2])
    return hasChannels ? nil : try ImageArray(array, location: file.path, allowsColor: allowsColor)
  }

  /// The path of an entry's file, or of the first file of its series.
  private static func path(of entry: ManifestEntry) -> String {
    guard case .series(let files) = entry.pixels, !entry.name.hasSuffix(files[0].lastPathComponent) else {
      return entry.name
    }
    return "\(entry.name)/\(files[0].lastPathComponent)"
  }

  /// Sets patients and views, unless a path does not match. Returns that path.
  private mutating func assignFields(by pattern: WildcardPattern, paths: [String]) -> String? {
    let all = pattern.values(atEndOf: paths)
    if let index = all.firstIndex(of: nil) { return paths[index] }
    for (index, values) in all.enumerated() {
      if let patient = values?["patient"] { entries[index].patient = .named(patient) }
      entries[index].view = values?["view"] ?? entries[index].view
      if values?["patient"] ?? values?["view"] != nil { self.pattern = pattern }
    }
    return nil
  }

  /// Finds the patients of files by names such as `patient07` in their paths, unless some are named already.
  private mutating func recognizePatients() {
    guard !entries.contains(where: \.patient.isNamed) else { return }
    for (index, entry) in entries.enumerated() {
      let parts = ImageNameParts(path: entry.name, className: entry.label)
      let key = ImageNameParts.words.lazy.compactMap { word in parts.number(after: word).map { word[0] + $0 } }.first
      if let key { entries[index].patient = .recognized(key) }
    }
  }
}

extension DatasetSource {
  /// The names of arrays in an archive; empty for other sources.
  fileprivate var arrayNames: ArrayNames {
    guard case .archive(_, let names) = self else { return ArrayNames() }
    return names
  }
}
