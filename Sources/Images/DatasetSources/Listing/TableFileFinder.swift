import Foundation

/// Finds the image files that a table names: at their path or, in the folder and its subfolders, at a path that ends
/// with it, also without the extension, with it in another case, or in another Unicode form. A number may lack the
/// zeros in front.
struct TableFileFinder {
  /// The kind of file that a column lists. The role decides between an image and a mask with the same name.
  enum Role {
    case image
    case mask
  }

  /// The image files below the folder.
  private struct Index {
    /// The paths of the files by name without extension, in any Unicode form.
    let filesByName: [Substring: [String]]

    /// The paths of the files whose names are numbers, by that number. Spreadsheet programs turn `001` into `1`.
    let filesByNumber: [UInt?: [String]]

    let masks: FoundMasks

    init(_ paths: [String], masks: FoundMasks) {
      filesByName = Dictionary(grouping: paths) { name(of: $0).stem }
      filesByNumber = Dictionary(grouping: paths) { UInt(name(of: $0).stem) }
      self.masks = masks
    }
  }

  let folder: DatasetFolder

  /// The notes about files that are left out of DICOM series, once for each cell that names the series.
  private(set) var seriesNotes: [ManifestNote] = []

  /// The index of the files; `nil` until it is needed.
  private var cachedIndex: Index?

  init(_ folder: DatasetFolder) {
    self.folder = folder
  }

  /// Restricts the search by name to some files, which patterns have selected.
  mutating func restrict(toImages paths: [String]) {
    cachedIndex = Index(paths, masks: FoundMasks())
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

  /// Finds a file, and its path relative to the folder; `nil` if it is absent.
  private mutating func file(_ path: String, role: Role, location: String) throws -> (url: URL, path: String)? {
    let relativePath = folder.relativePath(path)
    // If `root` is set, a path such as `../scans/1.png` may also be found by its last folders, like one from another
    // computer.
    let leadsUp = folder.followsLinks && relativePath.hasPrefix("../")
    let isForeign = !leadsUp && relativePath.hasPrefix("/") && DatasetFolder.resolve(path) == nil
    if !isForeign, !isFolderOfCase(relativePath), let url = try folder.existingFile(path, location: location) {
      return (url, relativePath)
    }
    // Tables from Windows have backslashes.
    let components = path.split { $0 == "/" || $0 == "\\" }.filter { $0 != "." }.drop { leadsUp && $0 == ".." }.map(
      String.init)
    // The first folders of a path, such as `/kaggle/input`, may exist only on another computer.
    for start in components.indices.dropFirst(leadsUp ? 0 : 1).dropLast() {
      let rest = components[start...].joined(separator: "/")
      if let url = try folder.existingFile(rest, location: location) { return (url, rest) }
    }
    let isAbsolute = isForeign || leadsUp || components.first?.wholeMatch(of: /[A-Za-z]:/) != nil
    let namesakes = try matches(components, isAbsolute: isAbsolute)
    let matches = try select(namesakes, role: role)
    guard let match = matches.first else { return nil }
    // The file is listed in its folder, so that it is a broken link if it does not exist.
    let url = try folder.file(match, location: location)
    guard matches.count == 1 else {
      throw DatasetError(
        location,
        "\(matches.count) files match \(quoted(path)), such as \(quoted(match)) and \(quoted(matches[1])). "
          + "Set `root` to the folder with the right files, beside `table` in `data` or `external` of a study file")
    }
    return (url, match)
  }

  /// Returns whether a path, relative to the folder, refers to a mask.
  mutating func isMask(_ path: String) throws -> Bool {
    try index().masks.paths.contains(path)
  }

  /// Whether a cell such as `case7` names a folder, which may contain the image `case7.png`.
  private func isFolderOfCase(_ path: String) -> Bool {
    guard ImageFileName(path).fileExtension == nil, !path.contains("/") else { return false }
    return DatasetFolder.kind(of: folder.url.appending(path: path).path) == .directory
  }

  /// Selects the files with a role among some with the same name.
  private mutating func select(_ matches: [String], role: Role) throws -> [String] {
    guard !matches.isEmpty else { return [] }
    let masks = try index().masks
    switch role {
    case .image:
      // A mask whose image is missing must not be taken for that image. Others may be listed on purpose.
      let excluded = matches.count == 1 ? masks.unpairedPaths : masks.paths
      return matches.filter { !excluded.contains($0) }
    case .mask:
      let selected = matches.filter(masks.paths.contains)
      return selected.isEmpty ? matches : selected
    }
  }

  private mutating func index() throws -> Index {
    if let cachedIndex { return cachedIndex }
    let paths = try FileTree(below: folder.url, skipsUnreadable: true).files.filter(ImageFileName.isVisibleImage)
    let index = Index(paths, masks: MaskFinder.masks(among: ImageFile.all(among: paths, in: folder.url)))
    cachedIndex = index
    return index
  }

  private mutating func matches(_ components: [String], isAbsolute: Bool) throws -> [String] {
    guard let last = components.last else { return [] }
    let name = ImageFileName(last)
    let index = try index()
    let namesakes = index.filesByName[name.stem] ?? UInt(name.stem).flatMap { index.filesByNumber[$0] } ?? []
    let candidates = namesakes.filter { candidate in
      name.fileExtension == nil || Self.name(of: candidate).fileExtension == name.fileExtension
    }

    // The number of folders, from the innermost one, that a file has in common with the path in the table.
    func agreement(_ candidate: String) -> Int {
      let folders = candidate.split(separator: "/").dropLast().reversed()
      return zip(folders, components.dropLast().reversed()).prefix { $0 == $1 }.count
    }

    let minAgreement = isAbsolute ? candidates.map(agreement).max() ?? 0 : components.count - 1
    return candidates.filter { agreement($0) >= minAgreement }
  }

  private static func name(of path: String) -> ImageFileName {
    ImageFileName(path.lastIndex(of: "/").map { String(path[path.index(after: $0)...]) } ?? path)
  }
}
