import Documents
import Foundation

/// Finds the image files to which the cells of a table refer.
///
/// Tables are often written on another computer. So if a path does not exist, the finder removes its leading
/// components, then searches all subfolders for the file's name, and at last ignores capitals, as Windows does.
struct TableFileFinder {
  /// The kind of file that a column lists. It decides between an image and a mask with the same name.
  enum FileKind {
    case image, mask
  }

  let folder: DatasetFolder

  /// The notes about files that are left out of DICOM series. They repeat if several cells refer to one series.
  private var seriesNotes: [ManifestNote] = []

  /// The files to search by name: those set by `restrict`, or else all, which are listed on first use.
  private var searchIndex: ImageFileIndex?

  /// The same files in lower case, and their real paths. It is made on first use.
  private var lowercased: (index: ImageFileIndex, paths: [String: [String]])?

  /// The folders below `folder` whose files are masks, each with a trailing slash.
  private let maskFolders: [String]

  init(_ folder: DatasetFolder, maskFolders: [String] = []) {
    self.maskFolders = maskFolders
    self.folder = folder
  }

  /// Restricts the search by name to the files that the path patterns have matched.
  mutating func restrict(toImages paths: [String]) {
    searchIndex = ImageFileIndex(paths)
  }

  /// Removes and returns the notes about the DICOM series that have been found since the last call.
  mutating func takeDICOMSeriesNotes() -> [ManifestNote] {
    defer { seriesNotes = [] }
    return seriesNotes.uniqued()
  }

  /// Finds the file or DICOM folder to which a cell refers; `nil` if it is missing. Errors begin with `location`.
  mutating func findImage(_ cell: String, kind: FileKind, location: String) throws -> ImageFile? {
    guard !cell.isEmpty else { throw DatasetError(location, expected: "a path", found: "an empty cell") }
    if let series = try findSeries(cell, location: location) { return series }
    guard let file = try findFile(cell, kind: kind, location: location) else { return nil }
    guard let pixels = PixelSource(file: file.url) else {
      let problem =
        ImageFileName.unsupportedFormatMessage(file.path)
        ?? "expected a \(ImageFileName.formats) file, found \(quoted(cell))"
      throw DatasetError(location, problem).caused(by: .unsupportedFile)
    }
    return ImageFile(path: file.path, pixels: pixels)
  }

  /// Returns a DICOM file; `nil` for other files, and for folders.
  private func dicomFile(_ path: String, location: String) throws -> ImageFile? {
    guard PathKind(of: folder.url(of: path).path) != .directory else { return nil }
    let found = try folder.file(path, location: location)
    guard FileManager.default.isReadableFile(atPath: found.path) else {
      throw DatasetError(location, "no permission to read \(quoted(path))").caused(by: .damagedFile)
    }
    guard let pixels = PixelSource(file: found), pixels.isDICOM else { return nil }
    return ImageFile(path: path, pixels: pixels)
  }

  /// Returns the volume in a folder of DICOM files, and adds to `seriesNotes`; `nil` if the folder has no series.
  private mutating func findSeries(_ cell: String, location: String) throws -> ImageFile? {
    guard ImageFileName(cell).fileExtension == nil,
      let names = try? FileManager.default.contentsOfDirectory(atPath: folder.url(of: cell).path)
    else { return nil }
    var files: [ImageFile] = []
    var errors: [any Error] = []
    for name in names.sorted() {
      do {
        if let file = try dicomFile("\(cell)/\(name)", location: location) { files.append(file) }
      } catch {
        if !name.hasPrefix(".") { errors.append(error) }
      }
    }
    let grouped = GroupedImages(files)
    guard grouped.images.contains(where: \.pixels.isVolume) else { return nil }
    // A file that cannot be read may be a slice, without which the volume would be incomplete.
    if let error = errors.first { throw error }
    guard grouped.images.count == 1 else {
      throw DatasetError(
        location, expected: "one DICOM series in \(quoted(cell))",
        found: "\(grouped.images.count) series or images. Describe the files by a pattern in `images`")
    }
    seriesNotes += grouped.notes.filter { $0.kind == .omission }
    let name = folder.relativePath(cell)
    let pixels = grouped.images[0].pixels
    return ImageFile(pixels: pixels, paths: pixels.files.map { "\(name)/\($0.lastPathComponent)" }, name: name)
  }

  /// Finds a file by the whole cell, by a trailing subpath, or by its name; `nil` if it is missing.
  /// - Returns: its URL, and its path relative to the folder.
  private mutating func findFile(_ cell: String, kind: FileKind, location: String) throws -> (url: URL, path: String)? {
    let tablePath = TablePath(cell, in: folder)
    // Skip the literal path if it is a folder or an absolute path from another computer: `existingFile` would throw.
    let isUsableAsWritten = !tablePath.isNonexistentAbsolute && !isBareFolderName(folder.relativePath(cell))
    for path in (isUsableAsWritten ? [cell] : []) + tablePath.trailingSubpaths {
      if let url = try folder.existingFile(path, location: location) { return (url, folder.relativePath(path)) }
    }
    guard !tablePath.components.isEmpty else { return nil }
    var matches = try index().files(matching: tablePath, kind: kind)
    if matches.isEmpty { matches = try files(ignoringCapitalsOf: tablePath, kind: kind) }
    guard let match = matches.first else { return nil }
    // The file is listed in its folder, so this fails only for a broken link, which callers can skip.
    let url = try folder.file(match, location: location)
    if matches.count == 1 { return (url, match) }
    let problem = "\(matches.count) files match \(quoted(cell)), such as \(quoted(match)) and \(quoted(matches[1]))"
    throw DatasetError(location, "\(problem). Set `data.root` (or `external.root`) to the folder with the right files")
  }

  private mutating func files(ignoringCapitalsOf path: TablePath, kind: FileKind) throws -> [String] {
    if lowercased == nil {
      let exact = try index()
      let paths = Dictionary(grouping: exact.paths) { $0.lowercased() }
      lowercased = (ImageFileIndex(paths.keys.sorted(), maskFolders: exact.maskFolders.map { $0.lowercased() }), paths)
    }
    guard let (index, paths) = lowercased else { return [] }
    var path = path
    path.components = path.components.map { $0.lowercased() }
    let matches = index.files(matching: path, kind: kind)
    return (matches.isEmpty ? path.trailingSubpaths : matches).flatMap { paths[$0, default: []] }
  }

  /// Whether a cell such as `case7` is the name of a folder, which may contain the image `case7.png`.
  private func isBareFolderName(_ path: String) -> Bool {
    guard ImageFileName(path).fileExtension == nil, !path.contains("/") else { return false }
    return PathKind(of: folder.url.appending(path: path).path) == .directory
  }

  /// Returns the index for the search by name. The first call walks the whole folder.
  private mutating func index() throws -> ImageFileIndex {
    if let searchIndex { return searchIndex }
    let paths = try FileTree(below: folder.url, skipsUnreadable: true).files.filter(ImageFileName.isVisibleImage)
    // A folder of masks may also have the images.
    let hasOtherImages = paths.contains { !maskFolders.contains(where: $0.hasPrefix) }
    let index = ImageFileIndex(paths, maskFolders: hasOtherImages ? maskFolders : [])
    searchIndex = index
    return index
  }
}
