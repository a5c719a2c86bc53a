import Documents
import Foundation

/// The files below the root of a layout, classified by the path patterns that they match.
struct PatternSearch {
  private struct Match: Hashable {
    /// The values of the pattern's placeholders.
    var values: [String: String]

    let isMask: Bool
  }

  /// The number of unmatched files whose DICOM headers are read.
  private static let unmatchedSampleSize = 8

  private let layout: DatasetLayout
  private let folder: DatasetFolder

  /// The images and masks that match a pattern, in the order of their paths.
  private var files: [ImageFile] = []
  private var matchesByPath: [String: Match] = [:]

  /// The paths of the images that match no pattern.
  private var unmatched: [String] = []

  /// The paths of the files that match a pattern, but are neither images nor annotations nor tables.
  private var nonImages: [String] = []
  private var emptyFolders: [String] = []

  /// - Parameter maskFolders: the folders below the root whose files are masks, each with a trailing slash.
  /// - Throws: `DatasetError` if the patterns of the images, or that of the masks, match no file.
  init(_ layout: DatasetLayout, maskFolders: [String]) throws {
    self.layout = layout
    folder = layout.rootFolder
    var paths: [String] = []
    let prefixes = layout.searchedFolders
    for prefix in prefixes {
      let tree = try FileTree(below: folder.url.appending(path: prefix))
      // The first prefix is that of the images. An empty folder there may have been meant as a class.
      if layout.hasClassFolders, prefix == prefixes.first { emptyFolders = tree.emptyFolders }
      paths += tree.visibleFiles.map { prefix + $0 }
    }
    // A folder of masks may also have the images, which are then told apart by their names.
    let others = paths.uniqued().filter { !maskFolders.contains(where: $0.hasPrefix) }
    let hasOtherImages = maskFolders.isEmpty || layout.images.firstMatches(in: others).contains { $0 != nil }
    try classify(hasOtherImages ? others : paths.uniqued())
    try requireMatches(examplePath: unmatched.first ?? paths.first)
  }

  /// Returns the images with their masks, after grouping the files of each DICOM series into a volume.
  /// - Parameter tableJoinKeys: the placeholders on which a table will be joined.
  func images(tableJoinKeys: [String]) throws -> FoundImages {
    let grouped = GroupedImages(files, volumeKeys: volumeKeys(joinKeys: layout.sharedMaskFields + tableJoinKeys))
    try requirePixelData(in: grouped)
    var found = FoundImages(records: grouped.images.filter { !isMask($0.path) }.map(record))
    found.notes.add(.remark, "Ignored files that are not images", files: nonImages)
    found.notes.add(.remark, "Ignored empty folders", files: emptyFolders)
    found.notes += grouped.notes

    let masks = (grouped.images + grouped.unpairedSegmentations).filter { isMask($0.path) }.map(record)
    if !masks.isEmpty { try MaskJoin(masks, layout: layout).apply(to: &found) }
    noteUnmatchedImages(in: &found.notes)
    return found
  }

  /// Sorts the paths into `files`, `unmatched` and `nonImages`. A file that matches both kinds of pattern is a mask.
  private mutating func classify(_ paths: [String]) throws {
    let imageValues = layout.images.firstMatches(in: paths)
    let maskValues = layout.masks?.values(in: paths)
    for (index, path) in paths.enumerated() {
      guard let values = maskValues?[index] ?? imageValues[index] else {
        if ImageFileName.isVisibleImage(path) { unmatched.append(path) }
        continue
      }
      if let source = pixelSource(at: path) {
        try requireInsideFolder(path)
        files.append(ImageFile(path: path, pixels: source))
        matchesByPath[path] = Match(values: values, isMask: maskValues?[index] != nil)
      } else if !AnnotationFiles.hasAnnotationExtension(path), !CSVTable.hasTableExtension(path) {
        nonImages.append(path)
      }
    }
  }

  private func url(of path: String) -> URL {
    folder.url.appending(path: path, directoryHint: .notDirectory).standardizedFileURL
  }

  /// Returns `nil` if the file is not an image. Broken links and unsupported formats are reported when they are read.
  private func pixelSource(at path: String) -> PixelSource? {
    if let source = PixelSource(file: url(of: path)) { return source }
    let isUnsupportedImage = ImageFileName.unsupportedFormatMessage(path) != nil
    return isUnsupportedImage ? .image(url(of: path)) : nil
  }

  /// Throws if the path is a symbolic link that leads out of the folder, unless the layout allows that.
  private func requireInsideFolder(_ path: String) throws {
    if !folder.allowsOutsidePaths { _ = try folder.existingFile(path, location: url(of: path).path) }
  }

  private func isMask(_ path: String) -> Bool {
    matchesByPath[path]?.isMask ?? false
  }

  /// Returns a key per path that is equal for the files of a volume: its match without `{slice}`. If masks or rows are
  /// joined on `{slice}`, it stays in the key, so that each slice remains an image of its own.
  private func volumeKeys(joinKeys: [String]) -> [String: AnyHashable] {
    matchesByPath.mapValues { match in
      var key = match
      if !joinKeys.contains(FieldName.slice) { key.values[FieldName.slice] = nil }
      return AnyHashable(key)
    }
  }

  private func record(for file: ImageFile) -> ImageRecord {
    var values = matchesByPath[file.path]?.values ?? [:]
    // The `slice` of a series' first file does not apply to the whole volume.
    if case .series = file.pixels { values[FieldName.slice] = nil }
    // The path of a DICOM segmentation can have additional placeholders.
    for mask in file.segmentations where isMask(mask.path) {
      values.merge(matchesByPath[mask.path]?.values ?? [:]) { imageValue, _ in imageValue }
    }
    return ImageRecord(file: file, masks: file.segmentations.map(\.pixels), values: values)
  }

  private func noteUnmatchedImages(in notes: inout [ManifestNote]) {
    let reason = layout.isFolder ? "outside the folders of classes" : "that match no pattern"
    notes.add(.omission, "Ignored images \(reason)", files: unmatched)
    // Changing the patterns would not help with DICOM files that have no pixels, so the user is told about those.
    let sample = GroupedImages(unmatched.evenlySpacedSample(of: Self.unmatchedSampleSize), in: folder.url)
    if let file = sample.nonImageFiles.first {
      let message = DatasetMessage(
        "\(quoted(file.path)): \(file.problem).", withoutNames: "One of the ignored files: \(file.problem).")
      notes.append(ManifestNote(message))
    }
  }

  /// Throws unless the pattern of the masks, and some pattern of the images, have matched a file.
  private func requireMatches(examplePath: String?) throws {
    let example = examplePath.map { "there are paths such as \(quoted($0))" } ?? "there are no files"
    // The test set of the ACDC dataset may come without masks.
    if let masks = layout.masks, !layout.isACDC, !matchesByPath.values.contains(where: \.isMask) {
      throw DatasetError(layout.root, "`masks`: \(quoted(masks.text)) matches no file; \(example)")
    }
    if matchesByPath.values.contains(where: { !$0.isMask }) { return }
    if layout.isFolder {
      throw layout.classFolderError(found: unmatched.isEmpty ? "no images" : "images outside of folders")
    }
    let scope = layout.masks == nil ? "file" : "file that `masks` does not match"
    let patterns = layout.images.map { quoted($0.text) }.list("or")
    throw DatasetError(layout.root, "`images`: \(patterns) matches no \(scope); \(example)")
  }

  /// Throws if none of the masks, or none of the images, has pixel data. DICOM reports, for example, have none.
  private func requirePixelData(in grouped: GroupedImages) throws {
    let unreadableMasks = grouped.nonImageFiles.filter { isMask($0.path) }
    if unreadableMasks.count == matchesByPath.count(where: \.value.isMask), let first = unreadableMasks.first {
      throw DatasetError("\(layout.root)/\(first.path)", first.problem)
    }
    if grouped.images.contains(where: { !isMask($0.path) }) { return }
    throw DatasetError(layout.root, "`images` matches only files that are not images")
  }
}
