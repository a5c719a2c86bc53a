import DatasetSources
import Datasets
import Documents
import Foundation
import Studies
import TrialResults

/// The files in a folder of images that may hold labels, and that a study or a test does not read.
struct UnusedLabelFiles {
  /// The extensions of workbooks and of other formats in which labels are published, besides tables and annotations.
  private static let otherExtensions = [
    "arff", "db", "feather", "geojson", "h5", "hdf5", "jsonl", "lst", "mat", "ndjson", "ods", "parquet", "pickle",
    "pkl",
    "xls", "xlsx",
  ]

  private static let maxNamedFiles = 5

  private let folder: URL

  /// The paths below the folder: tables first, and then the outermost files.
  let files: [String]

  init(in folder: URL, study: Study) {
    let own = study.experiments.compactMap(\.source.customDataset?.settings).flatMap(\.metadataPaths)
    let external = study.external.flatMap {
      ($0.layout?.table?.paths ?? []) + (folder.isWithin($0.path) ? [] : [$0.path])
    }
    self.init(in: folder) { file in
      // A table is not read just because it is in a folder of annotations.
      external.contains(where: file.isWithin)
        || (ColumnDetector.isTable(file.path) ? own.contains(file.path) : own.contains(where: file.isWithin))
    }
  }

  /// Finds the tables in the folder of an external test set. Annotations are not among them.
  init(of dataset: ExternalDataset, images: ExternalImages) {
    let tables = [images.layout?.table, images.layout?.maskTable].flatMap { $0?.paths ?? [] }
    self.init(in: URL(filePath: dataset.path)) {
      AnnotationFiles.hasAnnotationExtension($0.path) || tables.contains(where: $0.isWithin)
    }
  }

  private init(in folder: URL, isKnown: (URL) -> Bool) {
    let all = (try? FileTree(below: folder, skipsUnreadable: true).inputFiles) ?? []
    let unused = all.filter { Self.mayHoldLabels($0) && !isKnown(folder.appending(path: $0)) }
    self.folder = folder
    files = unused.filter(ColumnDetector.isTable) + unused.filter { !ColumnDetector.isTable($0) }
  }

  private static func mayHoldLabels(_ path: String) -> Bool {
    var name = NSString(string: path).lastPathComponent.lowercased()
    if let suffix = [".bz2", ".gz", ".xz", ".zip"].first(where: name.hasSuffix) { name.removeLast(suffix.count) }
    guard ![".", "citation", "labelmap", "licen", "readme", "requirements", "thumbs"].contains(where: name.hasPrefix)
    else {
      return false
    }
    return ColumnDetector.isTable(name) || AnnotationFiles.hasAnnotationExtension(name)
      || otherExtensions.contains(NSString(string: name).pathExtension)
  }

  /// The sentence that names the files; `nil` if there are none.
  private var finding: DatasetMessage? {
    guard !files.isEmpty else { return nil }
    let otherCount = files.count - Self.maxNamedFiles
    let names =
      files.prefix(Self.maxNamedFiles).map { "`\(DocumentField.sanitized($0.unicodeScalars))`" }
      + (otherCount > 0 ? ["\(otherCount) more"] : [])
    let verb = files.count == 1 ? "is" : "are"
    let end = "in \(folder.path) may hold labels, but \(verb) not used."
    return DatasetMessage("\(names.list("and")) \(end)", withoutNames: "\(files.count.counted("file")) \(end)")
  }

  /// The line that names the files, and the way to use them in a study; `nil` if there are none.
  var note: String? {
    guard let finding, let first = files.first else { return nil }
    let table =
      ColumnDetector.isTable(first)
      ? "set `table: \(YAMLText.scalar(folder.appending(path: first).path))`" : "save them as CSV, and set `table`"
    return """
      \(finding.text) To use the labels, \(table) and `columns: {label: COLUMN}` in `data`, in place of `folder` or \
      `{label}`. Rows are joined by a column `image`, or by fields in `images` that are named like columns, such as \
      "*/{id}.png"
      """
  }

  /// The same for `heatsweep test`.
  var noteForTest: DatasetMessage? {
    finding.map { $0 + " To use the labels, test on a CSV table with the columns `image` and `label`" }
  }
}

extension URL {
  /// Returns whether this is the file or folder at a path, or lies below it.
  func isWithin(_ path: String) -> Bool {
    standardizedFileURL.pathComponents.starts(with: URL(filePath: path).standardizedFileURL.pathComponents)
  }
}
