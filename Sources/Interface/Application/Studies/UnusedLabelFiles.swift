import DatasetSources
import Documents
import Foundation
import Studies
import StudyRuns

/// The files in a folder of images that may hold labels, and that a study does not read.
struct UnusedLabelFiles {
  /// The extensions of workbooks and of other formats in which labels are published, besides tables and annotations.
  private static let otherExtensions = [
    "arff", "feather", "geojson", "jsonl", "lst", "mat", "ndjson", "ods", "parquet", "pkl", "xls", "xlsx",
  ]

  private static let maxNamedFiles = 5

  private let folder: URL

  /// The paths below the folder: tables first, and then the outermost files.
  private let files: [String]

  /// - Parameter includesAnnotations: whether JSON, XML and text files count.
  init(in folder: URL, study: Study, includesAnnotations: Bool) {
    let settings = study.experiments.compactMap(\.source.customDataset?.settings)
    let layouts = settings.compactMap(\.source.layout) + study.external.compactMap(\.layout)
    let tables = layouts.flatMap { [$0.table?.path, $0.maskTable?.path] }.compactMap(\.self)
    let testSets = study.external.map(\.path).filter { !folder.isWithin($0) }
    let annotations = settings.flatMap { [$0.annotations, $0.maskFolder] }.compactMap(\.self)
    let all = (try? FileTree(below: folder, skipsUnreadable: true).files) ?? []
    // Output directories have tables too.
    let outputs = all.filter { $0.hasSuffix(".sqlite") }.map { folder.appending(path: $0).deletingLastPathComponent() }
      .filter { StudyDirectory.containsStudy($0) }.map(\.path)
    let known = tables + testSets + outputs
    let unused = all.filter(Self.mayHoldLabels).filter { file in
      let isAnnotation = AnnotationFiles.hasAnnotationExtension(file)
      guard includesAnnotations || !isAnnotation else { return false }
      return !(known + (isAnnotation ? annotations : [])).contains(where: folder.appending(path: file).isWithin)
    }
    self.folder = folder
    files = unused.map { (rank: [ColumnDetector.isTable($0) ? 0 : 1, $0.count { $0 == "/" }], file: $0) }
      .sorted { $0.rank.lexicographicallyPrecedes($1.rank) }.map(\.file)
  }

  private static func mayHoldLabels(_ path: String) -> Bool {
    let name = NSString(string: path).lastPathComponent.lowercased()
    guard ![".", "citation", "labelmap", "licen", "readme", "requirements"].contains(where: name.hasPrefix) else {
      return false
    }
    return ColumnDetector.isTable(name) || AnnotationFiles.hasAnnotationExtension(name)
      || otherExtensions.contains(NSString(string: name).pathExtension)
  }

  /// The line that names the files, and the way to use them; `nil` if there are none.
  var note: String? {
    guard let first = files.first else { return nil }
    let otherCount = files.count - Self.maxNamedFiles
    let names =
      files.prefix(Self.maxNamedFiles).map { "`\(DocumentField.sanitized($0.unicodeScalars))`" }
      + (otherCount > 0 ? ["\(otherCount) more"] : [])
    let table =
      ColumnDetector.isTable(first)
      ? "set `table: \(YAMLText.scalar(folder.appending(path: first).path))`" : "save them as CSV, and set `table`"
    return """
      \(names.list("and")) in \(folder.path) may hold labels, but \(files.count == 1 ? "is" : "are") not used. To use \
      the labels, \(table) and `columns: {label: COLUMN}` in `data`, in place of `folder` or `{label}`. Rows are \
      joined by a column `image`, or by fields in `images` that are named like columns, such as "*/{id}.png"
      """
  }
}

extension URL {
  /// Returns whether this is the file or folder at a path, or lies below it.
  func isWithin(_ path: String) -> Bool {
    standardizedFileURL.pathComponents.starts(with: URL(filePath: path).standardizedFileURL.pathComponents)
  }
}
