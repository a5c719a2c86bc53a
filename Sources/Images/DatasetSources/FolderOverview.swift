import Documents
import Foundation

/// What a folder contains, for a user who has to describe its layout: the folders with their files, and the tables with
/// their columns. It reads no image, and interprets no name.
package struct FolderOverview {
  /// The number of lines to which the tree of folders is shortened, if that is possible.
  private static let maxTreeLines = 60

  private static let maxTables = 8
  private static let maxColumns = 60

  /// A folder with the names of its own files.
  private struct Folder {
    var files: [String] = []
    var subfolders: [String: Folder] = [:]

    /// The number of files, including those of subfolders.
    var fileCount = 0

    mutating func add(_ path: ArraySlice<Substring>) {
      fileCount += 1
      guard let name = path.first.map(String.init) else { return }
      guard path.count > 1 else { return files.append(name) }
      subfolders[name, default: Folder()].add(path.dropFirst())
    }
  }

  private let path: String
  private let tables: [String]
  private var root = Folder()

  /// - Parameters:
  ///   - path: the folder, as the user has named it.
  ///   - files: the paths of the files below it, the outermost first.
  package init(of path: String, files: [String]) {
    self.path = path.withTrailingSlash
    tables = files.filter(CSVTable.hasTableExtension)
    for file in files {
      root.add(file.split(separator: "/")[...])
    }
  }

  /// The tree of folders, followed by the columns of the tables.
  package var lines: [String] {
    let trees = [30, 12, 6, 3, 2, 1].lazy.map { Self.lines(of: root, named: path, maxSubfolders: $0) }
    let tree = trees.first { $0.count <= Self.maxTreeLines } ?? Self.lines(of: root, named: path, maxSubfolders: 1)
    let omitted = tables.count - Self.maxTables
    return tree + tables.prefix(Self.maxTables).flatMap { [""] + Self.lines(ofTable: path + $0) }
      + (omitted > 0 ? ["", "and \(omitted.counted("more table"))"] : [])
  }

  private static func lines(of folder: Folder, named name: String, maxSubfolders: Int) -> [String] {
    let byExtension = Dictionary(grouping: folder.files) { name in
      name.hasSuffix(".nii.gz") ? "nii.gz" : NSString(string: name).pathExtension.lowercased()
    }
    // Files without an extension, as in DICOM, may have many dots in their names.
    let groups = byExtension.count > 8 ? [folder.files] : byExtension.sorted { $0.key < $1.key }.map(\.value)
    var lines = groups.map { $0.count > 2 ? "\($0.count) files: \(examples(of: $0))" : $0.joined(separator: ", ") }
    let subfolders = folder.subfolders.sorted { $0.key < $1.key }
    // If not all subfolders fit, a few show what they have in common.
    let shownCount = subfolders.count > maxSubfolders ? min(maxSubfolders, 3) : subfolders.count
    for (name, subfolder) in subfolders.prefix(shownCount) {
      lines += Self.lines(of: subfolder, named: name + "/", maxSubfolders: maxSubfolders)
    }
    let others = subfolders.dropFirst(shownCount)
    if !others.isEmpty {
      let fileCount = others.reduce(0) { $0 + $1.value.fileCount }
      let names = examples(of: others.map { $0.key + "/" })
      lines.append("\(others.count.counted("more folder")) with \(fileCount.counted("file")): \(names)")
    }
    // A folder with one kind of file, or one subfolder, needs no line of its own.
    guard lines.count > 1 else { return [name + (subfolders.isEmpty ? "  " : "") + (lines.first ?? "no files")] }
    return [name] + lines.map { "  " + $0 }
  }

  /// Returns the first three names, since neighbors show what they have in common, and the last one.
  private static func examples(of names: [String]) -> String {
    (names.count > 4 ? names.prefix(3) + ["…"] + names.suffix(1) : names).joined(separator: ", ")
  }

  private static func lines(ofTable path: String) -> [String] {
    let table: CSVTable
    do {
      table = try CSVTable.read(path) { !CSVTable.containsImageName($0) }
    } catch {
      return ["\(error)"]
    }
    let rows = table.namedColumns.prefix(maxColumns).map { index -> [String] in
      let cells = table.rows.map { trimmed($0.cells[index]) }
      let counts = Dictionary(cells.map { ($0, 1) }, uniquingKeysWith: +)
      let values = cells.uniqued()
      let texts = values.prefix(values.count > 6 ? 3 : 6).map { value in
        (value.isEmpty ? "blank" : DocumentField.truncated(value))
          + (values.count > 6 ? "" : " (\(counts[value, default: 0]))")
      }
      let end = values.count > 6 ? ", …" : ""
      return ["  " + table.columns[index], values.count.counted("value"), texts.joined(separator: ", ") + end]
    }
    let omitted = table.namedColumns.count - maxColumns
    let title = "\(path) has \(table.rows.count.counted("row"))\(table.hasHeader ? "" : ", and no header"):"
    return [title] + TextTable(rows, textColumns: 3).lines
      + (omitted > 0 ? ["  and \(omitted.counted("more column"))"] : [])
  }
}
