/// The image files of a dataset by name. A name matches in any Unicode form, and with its extension in any case or
/// omitted.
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

  /// Returns the files whose paths end with `path` or, if it begins outside the dataset, with most of its folders.
  func files(matching path: TablePath, role: TableFileFinder.Role) -> [String] {
    guard let fileName = path.components.last else { return [] }
    let candidates = files(named: ImageFileName(fileName))
    let bestCount = candidates.map(path.commonFolderCount).max() ?? 0
    let minCount = path.beginsOutside ? bestCount : path.components.count - 1
    let matches = candidates.filter { path.commonFolderCount(with: $0) >= minCount }
    switch role {
    case .image:
      // A mask whose image is missing must not be taken for that image. Others may be listed on purpose.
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
