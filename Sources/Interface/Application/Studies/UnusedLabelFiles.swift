import DatasetSources
import Datasets
import Documents
import Foundation
import Studies
import StudyRuns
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
  private let files: [String]

  /// - Parameter includesAnnotations: whether JSON, XML and text files count.
  init(in folder: URL, study: Study, includesAnnotations: Bool) {
    let settings = study.experiments.compactMap(\.source.customDataset?.settings)
    let layouts = settings.compactMap(\.source.layout) + study.external.compactMap(\.layout)
    let testSets = study.external.map(\.path).filter { !folder.isWithin($0) }
    let annotations = settings.flatMap { [$0.annotations, $0.maskFolder] }.compactMap(\.self)
    self.init(
      in: folder, layouts: layouts, testSets: testSets, annotations: annotations,
      includesAnnotations: includesAnnotations)
  }

  /// Finds the tables in the folder of an external test set, which reads no annotations.
  init(of dataset: ExternalDataset, images: ExternalImages) {
    let layouts = [images.layout].compactMap(\.self)
    self.init(
      in: URL(filePath: dataset.path), layouts: layouts, testSets: [], annotations: [], includesAnnotations: false)
  }

  private init(
    in folder: URL, layouts: [DatasetLayout], testSets: [String], annotations: [String], includesAnnotations: Bool
  ) {
    let tables = layouts.flatMap { [$0.table?.path, $0.maskTable?.path] }.compactMap(\.self)
    let all = (try? FileTree(below: folder, skipsUnreadable: true).files) ?? []
    // Output directories have tables too.
    let outputs = all.filter { $0.hasSuffix(".sqlite") }.map { folder.appending(path: $0).deletingLastPathComponent() }
      .filter { StudyDirectory.containsStudy($0) }.map(\.path)
    let known = tables + testSets + outputs
    let unused = all.filter(Self.mayHoldLabels).filter { file in
      let isAnnotation = AnnotationFiles.hasAnnotationExtension(file)
      guard includesAnnotations || !isAnnotation else { return false }
      return !(known + annotations.filter { isAnnotation || ColumnDetector.isTable($0) }).contains(
        where: folder.appending(path: file).isWithin)
    }
    self.folder = folder
    files = unused.map { (rank: [ColumnDetector.isTable($0) ? 0 : 1, $0.count { $0 == "/" }], file: $0) }
      .sorted { $0.rank.lexicographicallyPrecedes($1.rank) }.map(\.file)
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
  private var finding: SensitiveText? {
    guard !files.isEmpty else { return nil }
    let otherCount = files.count - Self.maxNamedFiles
    let names =
      files.prefix(Self.maxNamedFiles).map { "`\(DocumentField.sanitized($0.unicodeScalars))`" }
      + (otherCount > 0 ? ["\(otherCount) more"] : [])
    let verb = files.count == 1 ? "is" : "are"
    return "\(names: names.list("and")) in \(folder.path) may hold labels, but \(verb) not used."
  }

  /// The line that names the files, and the way to use them in a study; `nil` if there are none.
  var note: String? {
    guard let finding, let first = files.first else { return nil }
    let table =
      ColumnDetector.isTable(first)
      ? "set `table: \(YAMLText.scalar(folder.appending(path: first).path))`" : "save them as CSV, and set `table`"
    return """
      \(finding) To use the labels, \(table) and `columns: {label: COLUMN}` in `data`, in place of `folder` or \
      `{label}`. Rows are joined by a column `image`, or by fields in `images` that are named like columns, such as \
      "*/{id}.png"
      """
  }

  /// The same for `heatsweep test`.
  var noteForTest: SensitiveText? {
    finding.map { "\($0) To use the labels, test on a CSV table with the columns `image` and `label`" }
  }
}

extension URL {
  /// Returns whether this is the file or folder at a path, or lies below it.
  func isWithin(_ path: String) -> Bool {
    standardizedFileURL.pathComponents.starts(with: URL(filePath: path).standardizedFileURL.pathComponents)
  }
}
