import Documents
import Foundation
import Images

/// How a folder without recognizable classes was understood, and the lines that would settle it, for errors.
struct FolderOutline {
  private static let maxFolders = 12
  private static let maxPatterns = 3
  private static let maxValues = 5

  /// The paths of the images, the masks and all other files.
  let images: [String]

  let masks: [String]
  let otherFiles: [String]

  /// Empty if there are no images.
  var lines: [String] {
    images.isEmpty ? [] : tree + patterns + tables
  }

  private var tree: [String] {
    let folders = (Self.folders(of: images, noun: "image") + Self.folders(of: masks, noun: "mask")).sorted()
    let more = folders.count > Self.maxFolders ? ["  and \(folders.count - Self.maxFolders) more"] : []
    return ["The folder was understood as:"] + folders.prefix(Self.maxFolders).map { "  \($0)" } + more
  }

  /// A line per folder, in which those that differ only in their numbers count as one.
  private static func folders(of paths: [String], noun: String) -> [String] {
    Dictionary(grouping: paths) { PathWords($0).folderPattern }.values.map { paths in
      let folders = Set(paths.map { NSString(string: $0).deletingLastPathComponent })
      let first = paths.min() ?? ""
      let folder = NSString(string: first).deletingLastPathComponent
      let others = folders.count > 1 ? " and \((folders.count - 1).counted("similar folder"))" : ""
      let example = NSString(string: first).lastPathComponent
      return "\(folder.isEmpty ? "." : folder)/\(others): \(paths.count.counted(noun)), such as \(example)"
    }
  }

  private var patterns: [String] {
    let analysis = NameAnalysis(paths: images)
    guard let best = analysis.classParts.first else { return [] }
    var lines = ["If the names of the files contain the classes, `data` in a study file needs one line:"]
    for part in analysis.classParts.prefix(Self.maxPatterns) {
      let values = ClassName.sorted(Set(part.counts.keys))
      let list = values.prefix(Self.maxValues).joined(separator: ", ") + (values.count > Self.maxValues ? ", ..." : "")
      lines.append("  labels: '\(part.pattern.text)'    # the classes \(list)")
    }
    lines.append("Without a study file, add the option: --labels '\(best.pattern.text)'")
    if let part = analysis.patientPart, let example = part.counts.keys.min() {
      lines.append("If they also contain the patients:")
      lines.append("  patients: '\(part.pattern.text)'    # such as \(example)")
    }
    return lines
  }

  private var tables: [String] {
    func firstFile(withExtensions extensions: Set<String>) -> String? {
      otherFiles.first { extensions.contains(NSString(string: $0).pathExtension.lowercased()) }
    }

    if let table = firstFile(withExtensions: TableSuggestion.fileExtensions) {
      return [
        "If \(quoted(table)) lists the images, `data` needs these lines, with the names or numbers of its columns:",
        "  table: \(YAMLText.scalar(table))",
        "  columns: {image: NAME, label: NAME}",
      ]
    }
    guard let workbook = firstFile(withExtensions: ["ods", "xls", "xlsx"]) else { return [] }
    return ["If the workbook \(quoted(workbook)) has the classes, save it as CSV in the same folder."]
  }
}
