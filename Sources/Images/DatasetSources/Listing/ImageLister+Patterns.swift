import Documents
import Foundation

/// Finds the files that match the patterns.
extension ImageLister {
  private struct Match: Hashable {
    var values: [String: String]
    var isMask: Bool
  }

  private struct SearchResult {
    /// The images and masks that match a pattern, in the order of their paths.
    var files: [Scan] = []

    var matchesByPath: [String: Match] = [:]

    /// The paths of the images that match no pattern.
    var unmatched: [String] = []

    var notes: [ManifestNote] = []

    func isMask(_ path: String) -> Bool {
      matchesByPath[path]?.isMask ?? false
    }

    func record(for scan: Scan) -> Record {
      var values = matchesByPath[scan.path]?.values ?? [:]
      // The `slice` of a series' first file does not apply to the whole volume.
      if case .series = scan.pixels { values[FieldName.slice] = nil }
      // The path of a DICOM segmentation can have additional fields.
      for mask in scan.segmentations where isMask(mask.path) {
        values.merge(matchesByPath[mask.path]?.values ?? [:]) { imageValue, _ in imageValue }
      }
      return Record(scan: scan, masks: scan.segmentations.map(\.pixels), values: values)
    }
  }

  /// The number of unmatched files whose DICOM headers are read.
  private static let unmatchedSampleSize = 8

  /// Sets `records` to the images that match the patterns, with their masks.
  mutating func addMatchingFiles(classes: [String]) throws {
    let found = try search()
    let scans = Scans(found.files, volumeKeys: found.matchesByPath.mapValues(volumeGroupingKey))
    try requirePixels(in: scans, of: found)
    notes += found.notes + scans.notes
    records = scans.images.filter { !found.isMask($0.path) }.map(found.record)

    let masks = (scans.images + scans.unpairedSegmentations).filter { found.isMask($0.path) }.map(found.record)
    if !masks.isEmpty { try pair(masks: masks) }
    let detected = layout.masks == nil ? detectMasks(among: found.unmatched, classes: classes) : []
    records.removeAll { detected.contains($0.scan.name) }
    noteUnmatched(found.unmatched.filter { !detected.contains($0) })
  }

  private mutating func noteUnmatched(_ paths: [String]) {
    let reason = layout.isFolder ? "outside the folders of classes" : "that match no pattern"
    notes.add(.omission, "Ignored images \(reason)", files: paths)
    // Changing the patterns would not help with DICOM files that have no pixels, so the user is told about those.
    let sample = Scans(paths.evenlySpacedSample(of: Self.unmatchedSampleSize), in: finder.folder.url)
    if let file = sample.nonImageFiles.first { notes.append("\(quoted(file.path)): \(file.problem).") }
  }

  /// Checks that not all masks, and not all images, are DICOM files without pixels.
  private func requirePixels(in scans: Scans, of found: SearchResult) throws {
    let unreadableMasks = scans.nonImageFiles.filter { found.isMask($0.path) }
    if unreadableMasks.count == found.matchesByPath.count(where: \.value.isMask), let first = unreadableMasks.first {
      throw DatasetError("\(layout.root)/\(first.path)", first.problem)
    }
    if scans.images.contains(where: { !found.isMask($0.path) }) { return }
    throw DatasetError(layout.root, "`images` matches only files that are not images")
  }

  /// Returns a key that is equal for all files of a volume. It excludes `slice`, unless that is a join key.
  private func volumeGroupingKey(of match: Match) -> Match {
    let maskKeys = layout.imageFields.filter((layout.masks?.fields ?? []).contains)
    let isSliceJoinKey = (maskKeys + (table?.joinKeys ?? [])).contains(FieldName.slice)
    return isSliceJoinKey
      ? match : Match(values: match.values.filter { $0.key != FieldName.slice }, isMask: match.isMask)
  }

  private func search() throws -> SearchResult {
    // Auto-detected masks may be anywhere below the root, whose relative path is empty.
    let folders = layout.recognizesMasks ? [""] : layout.patterns.map(\.leadingFolders).uniqued()
    let trees = try folders.map { try FileTree(below: finder.folder.url.appending(path: $0)) }
    let paths = zip(folders, trees).flatMap { folder, tree in tree.visibleFiles.map { folder + $0 } }.uniqued()
    let imageValues = layout.images.firstValues(in: paths)
    let maskValues = layout.masks?.values(in: paths)
    var found = SearchResult()
    var nonImages: [String] = []
    for (index, path) in paths.enumerated() {
      guard let values = maskValues?[index] ?? imageValues[index] else {
        if ImageFileName.isVisibleImage(path) { found.unmatched.append(path) }
        continue
      }
      if let pixels = try pixels(at: path) {
        found.files.append(Scan(path: path, pixels: pixels))
        found.matchesByPath[path] = Match(values: values, isMask: maskValues?[index] != nil)
      } else if !AnnotationFiles.hasAnnotationExtension(path), !ColumnDetector.isTable(path) {
        nonImages.append(path)
      }
    }
    found.notes.add(.remark, "Ignored files that are not images", files: nonImages)
    // An empty folder in the first tree, that of the images, may have been meant as a class.
    if layout.hasClassFolders { found.notes.add(.remark, "Ignored empty folders", files: trees[0].emptyFolders) }
    try requireMatches(found, examplePath: found.unmatched.first ?? paths.first)
    return found
  }

  /// Checks that the pattern of the masks, and some pattern of the images, have matched a file.
  private func requireMatches(_ found: SearchResult, examplePath: String?) throws {
    let example = examplePath.map { "there are paths such as \(quoted($0))" } ?? "there are no files"
    // The mask pattern of the ACDC dataset is built in, and its test set may come without masks.
    if let masks = layout.masks, !layout.isACDC, !found.matchesByPath.values.contains(where: \.isMask) {
      throw DatasetError(layout.root, "`masks`: \(quoted(masks.text)) matches no file; \(example)")
    }
    if found.matchesByPath.values.contains(where: { !$0.isMask }) { return }
    if layout.isFolder {
      throw layout.classFolderError(found: found.unmatched.isEmpty ? "no images" : "images outside of folders")
    }
    let scope = layout.masks == nil ? "file" : "file that `masks` does not match"
    let patterns = layout.images.map { quoted($0.text) }.list("or")
    throw DatasetError(layout.root, "`images`: \(patterns) matches no \(scope); \(example)")
  }

  /// Returns `nil` if the file is not an image. Broken links and unsupported formats are reported when they are read.
  private func pixels(at path: String) throws -> PixelSource? {
    let url = finder.folder.url.appending(path: path, directoryHint: .notDirectory).standardizedFileURL
    let pixels = PixelSource(file: url) ?? ImageFileName.unsupportedFormatMessage(path).map { _ in .image(url) }
    // This rejects links that lead out of the folder.
    if pixels != nil, !layout.followsLinks { _ = try finder.folder.existingFile(path, location: url.path) }
    return pixels
  }
}
