import Foundation
import Processes

/// The files below a folder.
package struct FileTree {
  /// Aborts an accidental scan of a huge tree such as `/`. The largest supported dataset fits, with its masks.
  private static let maxFiles = InputLimit.files.value

  /// The lowercase name prefixes of heatsweep's output folders, and of folders in which systems and
  /// network drives keep thumbnails, old versions and deleted files.
  private static let ignoredFolderPrefixes = [
    "heatsweep-audit-", "heatsweep-data-", "heatsweep-explain", "heatsweep-images-", "heatsweep-masks-",
    "heatsweep-output", "heatsweep-shortcuts-", "__macosx", "@eadir", "@recently-snapshot", "@recycle", "#recycle",
    "#snapshot", "$recycle.bin", "lost+found", "system volume information",
  ]

  /// Relative paths, sorted by folder and name. Symbolic links are followed; hidden and ignored folders are skipped.
  package private(set) var files: [String] = []

  /// The paths of the files, without hidden files, which macOS adds to archives, for example.
  package var visibleFiles: [String] { files.filter { !ImageFileName.isHidden($0) } }

  /// The visible files outside the output directories of studies, the outermost first.
  package var inputFiles: [String] {
    let outputs = files.filter { $0.hasSuffix("/study.sqlite") }.map(\.parentFolder.withTrailingSlash)
    let inputs = visibleFiles.filter { !outputs.contains(where: $0.hasPrefix) }
    return Dictionary(grouping: inputs) { $0.utf8.count { $0 == UInt8(ascii: "/") } }.sorted { $0.key < $1.key }
      .flatMap(\.value)
  }

  private(set) var emptyFolders: [String] = []
  private let skipsUnreadable: Bool

  /// - Parameter skipsUnreadable: whether unreadable folders, invalid names and dangling links cause no error.
  package init(below folder: URL, skipsUnreadable: Bool = false) throws {
    self.skipsUnreadable = skipsUnreadable
    try visit(folder, path: "", ancestors: [])
  }

  /// - Parameter ancestors: the resolved paths of the folders that contain this one, outermost first.
  private mutating func visit(_ folder: URL, path: String, ancestors: [String]) throws {
    // A link may lead back to a folder that contains it.
    guard let realPath = DatasetFolder.resolve(folder.path), !ancestors.contains(realPath) else { return }
    guard let names = try? FileManager.default.contentsOfDirectory(atPath: folder.path) else {
      if skipsUnreadable { return }
      throw DatasetError(folder.path, "the folder cannot be read")
    }
    if names.isEmpty, !path.isEmpty { emptyFolders.append(path) }
    guard files.count + names.count <= Self.maxFiles else {
      throw DatasetError(ancestors.first ?? realPath, "the folder has more than \(Self.maxFiles) files")
    }
    for name in ClassName.sortedByBytes(names) {
      let filePath = path.isEmpty ? name : "\(path)/\(name)"
      let url = folder.appending(path: name)
      let kind = PathKind(of: url.path)
      if kind == nil, !skipsUnreadable { try checkNameAndLink(name, in: folder) }
      if kind != .directory {
        files.append(filePath)
      } else if !name.hasPrefix("."), !Self.ignoredFolderPrefixes.contains(where: name.lowercased().hasPrefix) {
        try visit(url, path: filePath, ancestors: ancestors + [realPath])
      }
    }
  }

  /// Rejects a name that is not in UTF-8, and a dangling link without an extension, which may be a class folder.
  private func checkNameAndLink(_ name: String, in folder: URL) throws {
    // U+FFFD replaces invalid UTF-8.
    if name.unicodeScalars.contains("\u{FFFD}") {
      throw DatasetError(
        folder.path, "the name \(quoted(name)) is not in UTF-8. Rename the file, for example with `convmv`")
    }
    if !name.contains("."), let problem = DatasetFolder.danglingLinkMessage(folder.appendingPathComponent(name)) {
      throw DatasetError(folder.path, problem)
    }
  }
}
