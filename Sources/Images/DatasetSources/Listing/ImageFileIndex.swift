/// The images of a dataset by file name, ignoring Unicode normalization. Extensions are optional and case-insensitive.
struct ImageFileIndex {
  /// Some paths by each ending of their folder: `a/b/1.png` is under `a/b`, `b` and the empty text.
  private typealias FilesByFolder = [String: [String]]

  /// The folders whose files are masks, each with a trailing slash.
  let maskFolders: [String]

  private var filesByStem: [Substring: FilesByFolder] = [:]

  /// The files whose names are numbers, by that number. Spreadsheet programs turn `001` into `1`.
  private var filesByNumber: [UInt: FilesByFolder] = [:]

  /// The names of all folders, in lower case.
  private let folderNames: Set<String>
  let paths: [String]

  init(_ paths: [String], maskFolders: [String] = []) {
    self.paths = paths
    self.maskFolders = maskFolders
    folderNames = Set(paths.flatMap { Self.folders(of: $0.lowercased()) })
    for path in paths {
      let stem = Self.name(of: path).stem
      for folder in Self.endings(of: path.split(separator: "/").dropLast()) {
        filesByStem[stem, default: [:]][folder, default: []].append(path)
        if let number = UInt(stem) { filesByNumber[number, default: [:]][folder, default: []].append(path) }
      }
    }
  }

  /// Returns the files whose paths end with `path` or, if it is outside the root, share the most folders with it.
  ///
  /// A file with other folders must be in each folder of `path` that the dataset has: `/old/tumors/1.png` never refers
  /// to `lungs/1.png` if there is a folder `tumors`.
  /// Among files of the same name, `kind` selects either the masks or the images.
  func files(matching path: TablePath, kind: TableFileFinder.FileKind) -> [String] {
    guard let name = path.components.last.map({ ImageFileName($0) }),
      let candidates = filesByStem[name.stem]
        ?? TextNormalization.wholeNumber(String(name.stem)).flatMap({ filesByNumber[$0] })
    else { return [] }
    let required = folderNames.intersection(path.components.dropLast().map { $0.lowercased() })
    let folders = Self.endings(of: path.components.dropLast()).prefix(path.isOutsideRoot ? .max : 1)
    let byFolder = folders.lazy.map { folder in
      candidates[folder, default: []].filter {
        (required.isSubset(of: Self.folders(of: $0.lowercased()))
          || Self.folders(of: $0).joined(separator: "/") == folder)
          && (name.fileExtension == nil || Self.name(of: $0).fileExtension == name.fileExtension)
      }
    }
    let matches = byFolder.first { !$0.isEmpty } ?? []
    let ofKind = matches.filter { maskFolders.contains(where: $0.hasPrefix) == (kind == .mask) }
    // A mask never stands in for a missing image.
    return ofKind.isEmpty && kind == .mask ? matches : ofKind
  }

  /// Returns the paths that remain of some folders if leading ones are dropped, the longest first.
  private static func endings(of folders: ArraySlice<some StringProtocol>) -> [String] {
    (0...folders.count).map { folders.dropFirst($0).joined(separator: "/") }
  }

  private static func folders(of path: String) -> [String] {
    path.split(separator: "/").dropLast().map(String.init)
  }

  private static func name(of path: String) -> ImageFileName {
    ImageFileName(path.lastIndex(of: "/").map { String(path[path.index(after: $0)...]) } ?? path)
  }
}
