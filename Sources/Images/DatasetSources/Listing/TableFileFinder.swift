import Foundation

/// Finds the image files that the cells of a table name.
///
/// Tables are often written on another computer. So if a path does not exist, the finder tries it without its first
/// folders, and then searches all subfolders for the file's name.
struct TableFileFinder {
  /// The kind of file that a column lists. The role decides between an image and a mask with the same name.
  enum Role {
    case image
    case mask
  }

  let folder: DatasetFolder

  /// The notes about files that are left out of DICOM series, once for each cell that names the series.
  private(set) var seriesNotes: [ManifestNote] = []

  private var cachedIndex: ImageFileIndex?

  init(_ folder: DatasetFolder) {
    self.folder = folder
  }

  /// Restricts the search by name to some files, which patterns have selected.
  mutating func restrict(toImages paths: [String]) {
    cachedIndex = ImageFileIndex(paths, masks: FoundMasks())
  }

  /// Finds the file, or the folder of the DICOM series, that a cell names; `nil` if it is absent.
  mutating func scan(_ path: String, role: Role, location: String) throws -> Scans.Scan? {
    guard !path.isEmpty else { throw DatasetError(location, expected: "a path", found: "an empty cell") }
    if let series = try folder.series(path, location: location, notes: &seriesNotes) {
      let name = folder.relativePath(path)
      return Scans.Scan(pixels: series, paths: series.files.map { "\(name)/\($0.lastPathComponent)" }, name: name)
    }
    guard let file = try file(path, role: role, location: location) else { return nil }
    guard let pixels = PixelSource(file: file.url) else {
      let problem =
        ImageFileName.unsupportedFormatProblem(file.path)
        ?? "expected a \(ImageFileName.formats) file, found \(quoted(path))"
      throw DatasetError(location, problem).caused(by: .unsupportedFile)
    }
    return Scans.Scan(pixels: pixels, paths: [file.path], name: file.path)
  }

  /// Returns whether a path, relative to the folder, refers to a mask.
  mutating func isMask(_ path: String) throws -> Bool {
    try index().masks.paths.contains(path)
  }

  /// Finds a file, and its path relative to the folder; `nil` if it is absent.
  private mutating func file(_ cell: String, role: Role, location: String) throws -> (url: URL, path: String)? {
    let path = TablePath(cell, in: folder)
    let relativePath = folder.relativePath(cell)
    let mayExist = path.origin != .otherComputer && !isFolderOfCase(relativePath)
    if mayExist, let url = try folder.existingFile(cell, location: location) { return (url, relativePath) }
    for suffix in path.suffixes {
      if let url = try folder.existingFile(suffix, location: location) { return (url, suffix) }
    }
    guard !path.components.isEmpty else { return nil }
    let matches = try index().files(matching: path, role: role)
    guard let match = matches.first else { return nil }
    // The file is listed in its folder, so that it is a broken link if it does not exist.
    let url = try folder.file(match, location: location)
    guard matches.count == 1 else {
      throw DatasetError(
        location,
        "\(matches.count) files match \(quoted(cell)), such as \(quoted(match)) and \(quoted(matches[1])). "
          + "Set `root` to the folder with the right files, beside `table` in `data` or `external` of a study file")
    }
    return (url, match)
  }

  /// Whether a cell such as `case7` names a folder, which may contain the image `case7.png`.
  private func isFolderOfCase(_ path: String) -> Bool {
    guard ImageFileName(path).fileExtension == nil, !path.contains("/") else { return false }
    return PathKind(of: folder.url.appending(path: path).path) == .directory
  }

  private mutating func index() throws -> ImageFileIndex {
    if let cachedIndex { return cachedIndex }
    let paths = try FileTree(below: folder.url, skipsUnreadable: true).files.filter(ImageFileName.isVisibleImage)
    let index = ImageFileIndex(paths, masks: MaskFinder.masks(among: ImageFile.all(among: paths, in: folder.url)))
    cachedIndex = index
    return index
  }
}
