/// The path in a cell of a table, whose first folders need not exist on this computer.
struct TablePath {
  enum Origin {
    /// The path is relative to the dataset's folder, or is absolute and exists.
    case folder

    /// The path begins with `..`, which is allowed if the study file sets `root`.
    case parentFolder

    /// The path is absolute and does not exist, such as `/kaggle/input/1.png`.
    case missingAbsolute
  }

  let origin: Origin

  /// The names of the folders and of the file.
  let components: [String]

  init(_ cell: String, in folder: DatasetFolder) {
    let relativePath = folder.relativePath(cell)
    // Tables from Windows have backslashes.
    let names = cell.split { $0 == "/" || $0 == "\\" }.map(String.init).filter { $0 != "." }
    if folder.allowsOutsidePaths, relativePath.hasPrefix("../") {
      origin = .parentFolder
      components = Array(names.drop { $0 == ".." })
    } else {
      origin = relativePath.hasPrefix("/") && DatasetFolder.resolve(cell) == nil ? .missingAbsolute : .folder
      components = names
    }
  }

  /// The paths that remain when leading folders are dropped, the longest first. The bare file name is not among them.
  var suffixes: [String] {
    let starts = components.indices.dropFirst(origin == .parentFolder ? 0 : 1).dropLast()
    return starts.map { components[$0...].joined(separator: "/") }
  }

  /// Whether the path starts outside the dataset's folder, as one with a drive letter does.
  var isOutsideRoot: Bool { origin != .folder || components.first?.wholeMatch(of: /[A-Za-z]:/) != nil }

  /// Returns the number of folders, from the innermost one, that the path has in common with another.
  func commonFolderCount(with other: String) -> Int {
    let folders = other.split(separator: "/").dropLast().reversed()
    return zip(folders, components.dropLast().reversed()).prefix { $0 == $1 }.count
  }
}
