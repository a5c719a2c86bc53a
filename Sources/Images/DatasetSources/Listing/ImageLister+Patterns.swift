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
  }

  /// The number of unmatched files whose DICOM headers are read.
  private static let unmatchedSampleSize = 8

  mutating func addMatchingFiles(classes: [String]) throws {
    let found = try search()
    let masks = try addImages(of: found)
    var unmatched = found.unmatched
    if layout.masks == nil {
      let recognized = recognizeMasks(among: unmatched, classes: classes)
      unmatched.removeAll(where: recognized.contains)
    } else if !masks.isEmpty {
      try pair(masks: masks)
    }
    let reason = layout.isFolder ? "outside the folders of classes" : "that match no pattern"
    diagnostics.notes.add(.omission, "Ignored images \(reason)", files: unmatched)
    // Changing the patterns would not help with DICOM files that have no pixels, so the user is told about those.
    let sample = Scans(unmatched.evenSample(of: Self.unmatchedSampleSize), in: finder.folder.url)
    if let file = sample.nonImageFiles.first { diagnostics.notes.append("\(quoted(file.path)): \(file.problem).") }
  }

  /// Groups the files into scans, and adds a record for each image.
  /// - Returns: the records of the masks.
  private mutating func addImages(of found: SearchResult) throws -> [Record] {
    let maskMatches = found.matchesByPath.filter(\.value.isMask)
    let scans = Scans(found.files, groupIDs: found.matchesByPath.mapValues(volumeGroupingKey))
    let unreadableMasks = scans.nonImageFiles.filter { maskMatches[$0.path] != nil }
    if unreadableMasks.count == maskMatches.count, let first = unreadableMasks.first {
      throw DatasetError("\(layout.root)/\(first.path)", first.problem)
    }
    diagnostics.notes += scans.notes

    func record(for scan: Scan) -> Record {
      var values = found.matchesByPath[scan.path]?.values ?? [:]
      // The `slice` of a series' first file does not apply to the whole volume.
      if case .series = scan.pixels { values["slice"] = nil }
      return Record(scan: scan, masks: scan.segmentations.map(\.pixels), values: values)
    }

    for scan in scans.images where maskMatches[scan.path] == nil {
      var image = record(for: scan)
      // The path of a segmentation can have additional fields.
      for mask in scan.segmentations.compactMap({ maskMatches[$0.path] }) {
        image.values.merge(mask.values) { ofImage, _ in ofImage }
      }
      records.append(image)
    }
    guard !records.isEmpty else { throw DatasetError(layout.root, "`images` matches only files that are not images") }
    return (scans.images + scans.unpairedSegmentations).filter { maskMatches[$0.path] != nil }.map(record)
  }

  /// Returns a key that is equal for all files of a volume: their fields, without `slice` unless it pairs masks or
  /// rows.
  private func volumeGroupingKey(of match: Match) -> AnyHashable {
    let pairsSlices = layout.masks?.fields.contains("slice") == true && layout.imageFields.contains("slice")
    guard !pairsSlices, table?.joinKeys.contains("slice") != true else { return match }
    return Match(values: match.values.filter { $0.key != "slice" }, isMask: match.isMask)
  }

  private mutating func search() throws -> SearchResult {
    let folders = layout.recognizesMasks ? [""] : layout.patterns.map(\.folder).uniqued()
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
      } else if !AnnotationFiles.hasExtension(path), !TableSuggestion.isTable(path) {
        nonImages.append(path)
      }
    }
    diagnostics.notes.add(.remark, "Ignored files that are not images", files: nonImages)
    if layout.hasClassFolders { diagnostics.notes.add(.remark, "Ignored empty folders", files: trees[0].emptyFolders) }
    try requireMatches(found, examplePath: found.unmatched.first ?? paths.first)
    return found
  }

  /// Checks that the pattern of the masks, and some pattern of the images, have matched a file.
  private func requireMatches(_ found: SearchResult, examplePath: String?) throws {
    let example = examplePath.map { "there are paths such as \(quoted($0))" } ?? "there are no files"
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
    let pixels = PixelSource(file: url) ?? ImageFileName.unsupportedFormatProblem(path).map { _ in .image(url) }
    // This rejects links that lead out of the folder.
    if pixels != nil, !layout.followsLinks { _ = try finder.folder.existingFile(path, location: url.path) }
    return pixels
  }
}
