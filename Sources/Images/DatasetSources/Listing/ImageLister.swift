import Documents
import Foundation
import Images

/// Turns a layout into a table with a row per image. The images of `run`, `check`, `test` and `predict` are all listed
/// by `init`.
package struct ImageLister {
  /// An image, a volume or a mask with all that is known of it.
  struct Record {
    var scan: Scans.Scan
    var masks: [PixelSource] = []
    var values: [String: String] = [:]

    /// The rows of the table that belong to the image. They agree in all fields, except in boxes, and in the label if
    /// `single_label` is set.
    var rows: [CSVTable.Row] = []

    /// The value of a field; `nil` if it is missing or empty.
    subscript(field: String) -> String? {
      values[field].flatMap { $0.isEmpty ? nil : $0 }
    }
  }

  let layout: DatasetLayout
  let table: FieldTable?
  var records: [Record] = []
  var notes: [ManifestNote] = []
  var recognizedMasks = FoundMasks()
  var absenceNote: String?
  var absentFiles: [UnusableFile] = []
  var unusableFiles: [UnusableFile] = []

  var finder: TableFileFinder

  /// The patterns that have patients and views at the ends of the paths, for images that lack these fields.
  let patientPatterns: [WildcardPattern]

  /// What the user says about the patients of new images. It has precedence over the patterns of the layout.
  let option: PatientRule

  /// Lists the images of a layout.
  /// - Parameters:
  ///   - files: the paths of the images, in place of those that the layout has. They may be absolute.
  ///   - patients: the patterns for images whose patient or view the layout does not name.
  ///   - classes: the classes that the study file lists, whose folders contain no masks.
  ///   - needsLabels: whether a table that names the files must have labels.
  /// - Throws: `DatasetError` if the layout does not fit the files.
  package init(
    _ layout: DatasetLayout, files: [String] = [], patients: [WildcardPattern] = [], option: PatientRule = .unstated,
    classes: [String] = [],
    needsLabels: Bool = false
  ) throws {
    let advice = layout.images.isEmpty ? "To allow it, set `root` to the folder where the table's paths begin" : ""
    let folder = DatasetFolder(URL(fileURLWithPath: layout.root), followsLinks: layout.followsLinks, advice: advice)
    self.layout = layout
    self.option = option
    patientPatterns = option == .unstated ? patients : option.patterns
    finder = TableFileFinder(folder)
    table = try layout.table.map { source in
      let fileFields = layout.masks == nil ? FieldTable.fileFields : ["image"]
      return try FieldTable(source, in: folder, pathFields: layout.recordFields, otherFields: fileFields)
    }
    if !files.isEmpty {
      add(files)
    } else if layout.images.isEmpty {
      try table?.require(needsLabels ? ["image", "label"] : ["image"])
    } else {
      try table?.requireKey(pathFields: layout.recordFields)
      try addMatchingFiles(classes: classes)
    }
    if let table { try join(table) }
    guard records.count <= DatasetManifest.maxImages else {
      throw DatasetError(
        layout.path, expected: "at most \(DatasetManifest.maxImages) images", found: "\(records.count)")
    }
  }

  /// Adds files that the user has named. Those of an unknown type are left to the decoder, which names the problem.
  private mutating func add(_ paths: [String]) {
    let files = paths.map { path in
      let url = URL(fileURLWithPath: path)
      return ImageFile(path: path, pixels: PixelSource(file: url) ?? .image(url))
    }
    let scans = Scans(files)
    notes += scans.notes
    records = scans.images.map { Record(scan: $0, masks: $0.segmentations.map(\.pixels)) }
  }
}

/// Finds the files that match the patterns.
extension ImageLister {
  private struct Match {
    var file: ImageFile
    var values: [String: String]
    var isMask: Bool
  }

  /// The number of files outside the patterns whose kind is examined.
  private static let unmatchedSampleSize = 8

  private mutating func addMatchingFiles(classes: [String]) throws {
    var (matches, unmatched) = try matches()
    // The files of a series differ in `slice`, unless masks or labels belong to single files.
    let pairsSlices = (layout.masks?.fields ?? []).contains("slice") && layout.imageFields.contains("slice")
    let separatesSlices = pairsSlices || table?.sharedFields.contains("slice") == true
    let byPath = Dictionary(uniqueKeysWithValues: matches.map { ($0.file.path, $0) })
    let keys = byPath.mapValues { match -> [String] in
      match.values.filter { separatesSlices || $0.key != "slice" }.map { "\($0) \($1)" }.sorted() + ["\(match.isMask)"]
    }
    let scans = Scans(matches.map(\.file), keys: keys)
    let objects = scans.otherObjects.filter { byPath[$0.path]?.isMask == true }
    if objects.count == matches.count(where: \.isMask), let first = objects.first {
      throw DatasetError("\(layout.root)/\(first.path)", first.problem)
    }
    notes += scans.notes
    var masks: [Record] = []
    for scan in scans.images + scans.unpairedSegmentations.filter({ byPath[$0.path]?.isMask == true }) {
      guard let match = byPath[scan.path] else { continue }
      var record = Record(scan: scan, masks: scan.segmentations.map(\.pixels), values: match.values)
      if case .series = scan.pixels { record.values["slice"] = nil }
      if match.isMask {
        masks.append(record)
      } else {
        // The path of a segmentation can have further fields.
        for mask in scan.segmentations.compactMap({ byPath[$0.path] }) where mask.isMask {
          record.values.merge(mask.values) { own, _ in own }
        }
        records.append(record)
      }
    }
    guard !records.isEmpty else { throw DatasetError(layout.root, "`images` matches only files that are no images") }
    if layout.masks == nil {
      let recognized = recognizeMasks(among: unmatched, classes: classes)
      unmatched.removeAll(where: recognized.contains)
    } else if !masks.isEmpty {
      try add(masks: masks)
    }
    notes.add(
      "Ignored images \(layout.isFolder ? "outside the folders of classes" : "that match no pattern")", unmatched)
    // Files such as contours cannot be used by a pattern either.
    let sample = Scans(unmatched.evenSample(of: Self.unmatchedSampleSize), in: finder.folder.url)
    if let object = sample.otherObjects.first { notes.append("\(quoted(object.path)): \(object.problem).") }
  }

  /// Returns the images and masks in the order of their paths, and the paths of the images that match no pattern.
  private mutating func matches() throws -> (matches: [Match], unmatched: [String]) {
    let patterns = layout.images + [layout.masks].compactMap(\.self)
    let folders = layout.recognizesMasks ? [""] : patterns.map(\.folder).uniqued()
    let trees = try folders.map { try FileTree(below: finder.folder.url.appending(path: $0)) }
    let paths = zip(folders, trees).flatMap { folder, tree in tree.visibleFiles.map { folder + $0 } }.uniqued()
    let maskValues = [layout.masks].compactMap(\.self).firstValues(in: paths)
    var matches: [Match] = []
    var unmatched: [String] = []
    var others: [String] = []
    for (index, imageValues) in layout.images.firstValues(in: paths).enumerated() {
      let path = paths[index]
      guard let values = maskValues[index] ?? imageValues else {
        if ImageFileName.isVisibleImage(path) { unmatched.append(path) }
        continue
      }
      guard let pixels = try pixels(ofMatch: path) else {
        if !AnnotationFiles.hasExtension(path), !TableSuggestion.isTable(path) { others.append(path) }
        continue
      }
      matches.append(Match(file: .init(path: path, pixels: pixels), values: values, isMask: maskValues[index] != nil))
    }
    notes.add("Ignored files that are not images", others, kind: .remark)
    notes.add("Ignored empty folders", layout.hasClassFolders ? trees[0].emptyFolders : [], kind: .remark)
    let example =
      (unmatched.first ?? paths.first).map { "there are paths such as \(quoted($0))" } ?? "there are no files"
    if let masks = layout.masks, !layout.isACDC, !matches.contains(where: \.isMask) {
      throw DatasetError(layout.root, "`masks`: \(quoted(masks.text)) matches no file; \(example)")
    }
    guard matches.allSatisfy(\.isMask) else { return (matches, unmatched) }
    if layout.isFolder {
      throw layout.classFolderError(found: unmatched.isEmpty ? "no images" : "images outside of folders")
    }
    let scope = layout.masks == nil ? "file" : "file that `masks` does not match"
    let texts = layout.images.map { quoted($0.text) }.list("or")
    throw DatasetError(layout.root, "`images`: \(texts) matches no \(scope); \(example)")
  }

  /// Returns `nil` if the file is no image. Broken links and unsupported formats are named when they are read.
  private func pixels(ofMatch path: String) throws -> PixelSource? {
    let url = finder.folder.url.appending(path: path, directoryHint: .notDirectory).standardizedFileURL
    let pixels = PixelSource(file: url) ?? ImageFileName.unsupportedFormatProblem(path).map { _ in .image(url) }
    // This rejects links that lead out of the folder.
    if pixels != nil, !layout.followsLinks { _ = try finder.folder.existingFile(path, location: url.path) }
    return pixels
  }
}
