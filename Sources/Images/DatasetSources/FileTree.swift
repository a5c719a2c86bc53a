import Foundation
import Images

/// The files below a folder.
package struct FileTree {
  /// Keeps the search in a folder such as `/` short. Above `DatasetManifest.maxImages`, since images may have masks.
  private static let maxFiles = 700_000

  /// The beginnings of the names, in lower case, of heatsweep's output folders, and of folders in which systems and
  /// network drives keep thumbnails, old versions and deleted files.
  private static let ignoredFolders = [
    "heatsweep-data-", "heatsweep-explain", "heatsweep-images-", "heatsweep-masks-", "heatsweep-output",
    "heatsweep-shortcuts-", "__macosx", "@eadir", "@recently-snapshot", "@recycle", "#recycle", "#snapshot",
    "$recycle.bin", "lost+found", "system volume information",
  ]

  /// Relative paths, sorted by folder and name, also in linked folders, but not in hidden and ignored ones.
  package private(set) var files: [String] = []

  /// The paths of the files, without hidden files, which macOS adds to archives, for example.
  var visibleFiles: [String] { files.filter { !ImageFileName.isHidden($0) } }

  private(set) var emptyFolders: [String] = []
  private let skipsUnreadable: Bool

  /// - Parameter skipsUnreadable: whether to omit folders and names that cannot be read, which are errors otherwise.
  package init(below folder: URL, skipsUnreadable: Bool = false) throws {
    self.skipsUnreadable = skipsUnreadable
    try visit(folder, path: "", outer: [])
  }

  /// - Parameter outer: the resolved paths of the folders that contain this one, outermost first.
  private mutating func visit(_ folder: URL, path: String, outer: [String]) throws {
    // A link may lead back to a folder that contains it.
    guard let realPath = DatasetFolder.resolve(folder.path), !outer.contains(realPath) else { return }
    guard let names = try? FileManager.default.contentsOfDirectory(atPath: folder.path) else {
      if skipsUnreadable { return }
      throw DatasetError(folder.path, "the folder cannot be read")
    }
    if names.isEmpty, !path.isEmpty { emptyFolders.append(path) }
    guard files.count + names.count <= Self.maxFiles else {
      throw DatasetError(outer.first ?? realPath, "the folder has more than \(Self.maxFiles) files")
    }
    for name in names.sorted(by: { $0.utf8.lexicographicallyPrecedes($1.utf8) }) {
      let filePath = path.isEmpty ? name : "\(path)/\(name)"
      let url = folder.appendingPathComponent(name)
      // To save time, a name with an image's extension is taken for a file. U+FFFD replaces bytes that are not UTF-8.
      let isImage = ImageFileName(name).fileExtension != nil && !name.unicodeScalars.contains("\u{FFFD}")
      let kind = isImage ? .file : PathKind(of: url.path)
      if kind == nil, !skipsUnreadable { try rejectUnreadable(name, in: folder) }
      if kind != .directory {
        files.append(filePath)
      } else if !name.hasPrefix("."), !Self.ignoredFolders.contains(where: name.lowercased().hasPrefix) {
        try visit(url, path: filePath, outer: outer + [realPath])
      }
    }
  }

  /// Rejects a name that is not in UTF-8, and a broken link without an extension, which may have led to a whole class.
  private func rejectUnreadable(_ name: String, in folder: URL) throws {
    if name.unicodeScalars.contains("\u{FFFD}") {
      throw DatasetError(
        folder.path, "the name \(quoted(name)) is not in UTF-8. Rename the file, for example with `convmv`")
    }
    if !name.contains("."), let problem = DatasetFolder.brokenLinkProblem(folder.appendingPathComponent(name)) {
      throw DatasetError(folder.path, problem)
    }
  }
}

/// The name or path of a file, divided before the extension of an image format.
package struct ImageFileName {
  private static let fileExtensions = Set(imageFileFormats.flatMap { $0.fileExtensions })

  /// The names of the image formats, for errors.
  package static let formats = imageFileFormats.map { $0.name }.list("or")

  package private(set) var stem: Substring

  /// The extension of the file in lower case; `nil` if it is not an image extension.
  private(set) var fileExtension: String?

  package init(_ name: String) {
    stem = name[...]
    var end = name.endIndex
    // The extension can have two parts, as in `1.nii.gz`.
    for _ in 0..<2 {
      guard let dot = name[..<end].lastIndex(of: ".") else { return }
      let ending = name[dot...].dropFirst().lowercased()
      if Self.fileExtensions.contains(ending) {
        stem = name[..<dot]
        fileExtension = ending
        return
      }
      end = dot
    }
  }

  /// Hidden files are no images: macOS, for example, writes metadata of `1.png` to `._1.png`.
  package static func isVisibleImage(_ path: String) -> Bool {
    ImageFileName(path).fileExtension != nil && !isHidden(path)
  }

  static func isHidden(_ path: String) -> Bool {
    path.split(separator: "/").last?.hasPrefix(".") == true
  }

  /// The error for an image file of a format that heatsweep does not read; `nil` for other files. Ignoring such files
  /// could silently remove a whole class.
  static func unsupportedFormatProblem(_ path: String) -> String? {
    guard let name = path.split(separator: "/").last, !name.hasPrefix("."), let dot = name.lastIndex(of: ".") else {
      return nil
    }
    let fileExtension = name[dot...].dropFirst().lowercased()
    guard let target = unsupportedFileExtensions.first(where: { $0.value.contains(fileExtension) })?.key else {
      return nil
    }
    return "\(quoted(path)) is a file of the format \(fileExtension.uppercased()), which cannot be read. "
      + "Convert such files to \(target)"
      + (target == "NIfTI" ? ", for example with `plastimatch convert --input IN --output-img OUT.nii.gz`" : "")
  }
}
