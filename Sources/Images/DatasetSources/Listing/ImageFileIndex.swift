/// The images of a dataset by file name, ignoring Unicode normalization. Extensions are optional and case-insensitive.
struct ImageFileIndex {
  let masks: FoundMasks
  private let filesByStem: [Substring: [String]]

  /// The paths of the files whose names are numbers, by that number. Spreadsheet programs turn `001` into `1`.
  private let filesByNumber: [UInt?: [String]]

  init(_ paths: [String], masks: FoundMasks) {
    filesByStem = Dictionary(grouping: paths) { Self.name(of: $0).stem }
    filesByNumber = Dictionary(grouping: paths) { UInt(Self.name(of: $0).stem) }
    self.masks = masks
  }

  /// Returns the files whose paths end with `path` or, if it is outside the root, share the most folders with it.
  /// Among files of the same name, `kind` selects either the masks or the images.
  func files(matching path: TablePath, kind: TableFileFinder.FileKind) -> [String] {
    guard let fileName = path.components.last else { return [] }
    let candidates = files(named: ImageFileName(fileName))
    guard !candidates.isEmpty else { return [] }
    let bestCount = candidates.map(path.commonFolderCount).max() ?? 0
    let minCount = path.isOutsideRoot ? bestCount : path.components.count - 1
    let matches = candidates.filter { path.commonFolderCount(with: $0) >= minCount }
    let knownMasks = matches.filter(masks.paths.contains)
    if kind == .mask { return knownMasks.isEmpty ? matches : knownMasks }
    // An unpaired mask is never an image. A paired one is if it is the sole match, as the table then lists it.
    let excluded = matches.count == 1 ? masks.unpairedPaths : masks.paths
    return matches.filter { !excluded.contains($0) }
  }

  private func files(named name: ImageFileName) -> [String] {
    let files = filesByStem[name.stem] ?? UInt(name.stem).flatMap { filesByNumber[$0] } ?? []
    return files.filter { name.fileExtension == nil || Self.name(of: $0).fileExtension == name.fileExtension }
  }

  private static func name(of path: String) -> ImageFileName {
    ImageFileName(path.lastIndex(of: "/").map { String(path[path.index(after: $0)...]) } ?? path)
  }
}
