/// The path in a cell of a table, whose leading directories need not exist on this computer.
struct TablePath {
  /// The names of the folders and of the file.
  var components: [String]

  /// Whether the path is absolute and does not exist, such as `/kaggle/input/1.png`.
  let isNonexistentAbsolute: Bool

  /// Whether the path begins with `../`, which is allowed if the study file sets `root`. `components` omits the dots.
  private let startsInParent: Bool

  /// Whether the file's folder has the name of the dataset's folder, as `scans/1.png` has beside the pattern `scans/*`.
  private let endsInRoot: Bool

  init(_ cell: String, in folder: DatasetFolder) {
    let relativePath = folder.relativePath(cell)
    isNonexistentAbsolute = relativePath.hasPrefix("/") && DatasetFolder.resolve(cell) == nil
    startsInParent = folder.allowsOutsidePaths && relativePath.hasPrefix("../")
    // Tables from Windows have backslashes.
    let names = cell.split { $0 == "/" || $0 == "\\" }.map(String.init).filter { $0 != "." }
    components = startsInParent ? Array(names.drop { $0 == ".." }) : names
    endsInRoot = names.dropLast().last?.lowercased() == folder.url.lastPathComponent.lowercased()
  }

  /// The paths that remain when leading folders are dropped, the longest first. The bare file name is among them only
  /// if `endsInRoot`, and the whole path only if a leading `../` was removed from it.
  var trailingSubpaths: [String] {
    components.indices.dropFirst(startsInParent ? 0 : 1).dropLast(endsInRoot ? 0 : 1).map {
      components[$0...].joined(separator: "/")
    }
  }

  /// Whether the path starts outside the dataset's folder, as one with a drive letter does.
  var isOutsideRoot: Bool {
    startsInParent || isNonexistentAbsolute || (components.first?.count == 2 && components.first?.last == ":")
  }
}
