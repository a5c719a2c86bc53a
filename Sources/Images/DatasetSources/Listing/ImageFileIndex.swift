/// The image files of a dataset by name. Lookups ignore the Unicode form, and the case or absence of the extension.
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
  func files(matching path: TablePath, kind: TableFileFinder.FileKind) -> [String] {
    guard let fileName = path.components.last else { return [] }
    let candidates = files(named: ImageFileName(fileName))
    let bestCount = candidates.map(path.commonFolderCount).max() ?? 0
    let minCount = path.isOutsideRoot ? bestCount : path.components.count - 1
    let matches = candidates.filter { path.commonFolderCount(with: $0) >= minCount }
    switch kind {
    case .image:
      // A mask whose image is missing must not be used as that image. A paired mask may be listed deliberately.
      let excluded = matches.count == 1 ? masks.unpairedPaths : masks.paths
      return matches.filter { !excluded.contains($0) }
    case .mask:
      let knownMasks = matches.filter(masks.paths.contains)
      return knownMasks.isEmpty ? matches : knownMasks
    }
  }

  private func files(named name: ImageFileName) -> [String] {
    let files = filesByStem[name.stem] ?? UInt(name.stem).flatMap { filesByNumber[$0] } ?? []
    return files.filter { name.fileExtension == nil || Self.name(of: $0).fileExtension == name.fileExtension }
  }

  private static func name(of path: String) -> ImageFileName {
    ImageFileName(path.lastIndex(of: "/").map { String(path[path.index(after: $0)...]) } ?? path)
  }
}
