import Documents
import Foundation
import Images

/// The files that assign images to splits, as the official splits of most public datasets do.
package enum SplitFiles: Codable, Sendable, Equatable {
  /// The path of a list of images for some splits, by the name of the split. An image that is in no list stays in
  /// its own split, or else in training. It is left out if that split has a list.
  case lists([String: String])

  /// A table with the split or the fold of each image. An image that it lacks joins the other images of its patient. If
  /// there are none, it is a training image or, in a cross-validation, goes to a random fold.
  case table(String)

  /// Reads the fields of `split`; `nil` if they name no file.
  init?(_ fields: DocumentFields, directory: URL?) throws {
    let names = DatasetSplit.allCases.map(\.rawValue)
    if let table = fields["table"] {
      try fields.reject(names, "`table` determines the splits")
      self = .table(try table.path(directory, expected: "a table"))
      return
    }
    let lists = names.compactMap { name in fields[name].map { (name, $0) } }
    guard !lists.isEmpty, lists.allSatisfy({ $1.node.text.flatMap(decimalNumber) == nil }) else { return nil }
    if fields["validation"] == nil { _ = try fields.required("test") }
    self = .lists(
      try Dictionary(uniqueKeysWithValues: lists).mapValues { try $0.path(directory, expected: "a list of images") })
  }

  /// The entries of the field `split`, such as `test` and its file.
  package var entries: [(name: String, path: String)] {
    switch self {
    case .table(let path): [("table", path)]
    case .lists(let paths):
      DatasetSplit.allCases.compactMap { split in paths[split.rawValue].map { (split.rawValue, $0) } }
    }
  }

  package func mappingPaths(_ transform: (String) -> String) -> SplitFiles {
    switch self {
    case .table(let path): .table(transform(path))
    case .lists(let paths): .lists(paths.mapValues(transform))
    }
  }

  /// Gives the images their splits or their folds.
  /// - Parameters:
  ///   - foldCount: the number of folds in the study file; `nil` for a single split.
  ///   - imageColumn: the column of the images in the dataset's table; `nil` if the study file names none.
  /// - Throws: `DatasetError` if a file names none of the images, an image is in two splits, or a patient in two folds.
  func apply(to manifest: inout DatasetManifest, foldCount: Int?, imageColumn: String?) throws {
    let hasFolds = foldCount != nil
    let values = try values(in: &manifest, column: hasFolds ? "fold" : FieldName.split, imageColumn: imageColumn)
    let splits = DatasetSplit.splits(named: Set(values.values))
    if case .lists(let paths) = self {
      for index in manifest.entries.indices {
        let own = manifest.entries[index].split ?? .training
        manifest.entries[index].split = values[index].flatMap { splits[$0] } ?? (paths[own.rawValue] == nil ? own : nil)
      }
      return
    }
    let folds = ClassName.sorted(Set(values.values))
    let areFolds = folds.count == foldCount && folds.allSatisfy { decimalNumber($0) != nil }
    guard hasFolds ? areFolds : splits.count == folds.count && Set(splits.values) != [.training] else {
      let expected = foldCount.map { "the numbers of \($0) folds, as `split.folds` says" } ?? DatasetSplit.expectedNames
      throw DatasetError(entries[0].path, expected: expected, found: folds.map(quoted).shortList())
    }
    if hasFolds { manifest.notes += Folds.notes(onNames: folds) }
    let ofPatients = Dictionary(values.map { (manifest.entries[$0].patient, $1) }, uniquingKeysWith: min)
    for (index, entry) in manifest.entries.enumerated() {
      let value = values[index] ?? ofPatients[entry.patient]
      if hasFolds, let value, let other = ofPatients[entry.patient], other != value {
        let problem = "the patient of \(quoted(entry.name)) is in the folds \(other) and \(value)"
        throw DatasetError(entries[0].path, "\(problem). Keep each patient in one fold")
      }
      manifest.entries[index].fold = hasFolds ? value.flatMap(folds.firstIndex) : nil
      manifest.entries[index].split = hasFolds ? nil : value.flatMap { splits[$0] } ?? entry.split ?? .training
    }
    let count = manifest.entries.count
    manifest.notes.add(
      ManifestNote.kind(ofUnused: count - values.count, among: count),
      """
      Images that are not in the table of splits go to the split of their patient, or else to \
      \(hasFolds ? "any fold" : "training")
      """,
      files: manifest.entries.indices.filter { values[$0] == nil }.map { manifest.entries[$0].name })
  }

  /// Returns the name of the split or fold by the index of each listed entry, and notes the names without an image.
  private func values(
    in manifest: inout DatasetManifest, column name: String, imageColumn: String?
  ) throws -> [Int: String] {
    let images = ImageNameIndex(manifest.entries)
    var values: [Int: String] = [:]
    for (field, path) in entries {
      let list = try ImageNameList(path: path, of: images)
      let column = TableColumns.index(of: name, among: list.table.columns)
      if case .table = self, column == nil {
        throw DatasetError(path, expected: "a column `\(name)`", found: list.table.columns.quotedList())
      }
      var absent: [String] = []
      for (image, row) in zip(try list.names(of: images, inColumn: imageColumn), list.table.rows) {
        let value = if case .table = self, let column { LabelPolicy.key(of: row.cells[column]) } else { field }
        let indices = try images.indices(of: image, location: row.location)
        if indices.isEmpty { absent.append(image) }
        for index in indices {
          guard let other = values.updateValue(value, forKey: index), other != value else { continue }
          throw DatasetError(row.location, "\(quoted(image)) is in both \(other) and \(value). Keep it in one")
        }
      }
      guard absent.count < list.names.count else {
        let example = quoted(manifest.entries.first?.name ?? "")
        throw DatasetError(
          path, expected: "names of images, such as \(example)", found: absent.first.map(quoted) ?? "none")
      }
      let text = "Names in \(quoted(URL(filePath: path).lastPathComponent)) that are not among the images"
      manifest.notes.add(ManifestNote.kind(ofUnused: absent.count, among: list.names.count), text, files: absent)
    }
    return values
  }
}
