import Documents
import Foundation
import Images

/// The columns of a table that lists images.
package struct TableColumns {
  /// Common names, the most likely first, without spaces and punctuation. Only suggested, since they can be ambiguous.
  private static let commonNames: [TableFormat.Column: [String]] = [
    .image: [
      "image", "imagefilename", "imgfilename", "imagefile", "imagepath", "imgpath", "imgfile", "filename", "filepath",
      "file", "path", "imagename", "imgname", "img", "picture", "photo", "imageindex", "imageid", "isicid", "id",
      "patientid",
    ],
    .label: [
      "label", "labels", "labelname", "class", "classname", "category", "target", "y", "classification", "diagnosis",
      "dx", "findinglabels", "finding",
    ],
    .patient: ["patient", "patientid", "subject", "subjectid", "lesionid", "participantid", "caseid", "studyid"],
  ]

  /// The second default name of the column `view`.
  fileprivate static let phaseName = "phase"

  private let names: [String]
  private var indices: [TableFormat.Column: Int] = [:]

  /// - Parameter hasHeader: whether the table has a header. If not, its columns are named by their numbers.
  package init(_ names: [String], _ format: TableFormat, hasHeader: Bool, path: String) throws {
    self.names = names
    for column in TableFormat.Column.allCases {
      guard let name = format.columns[column] else { continue }
      indices[column] = try Self.index(ofStated: name, among: names, path: path)
    }
    let assigned = Set(indices.values)
    for column in TableFormat.Column.allCases where indices[column] == nil {
      indices[column] = index(of: column.rawValue).flatMap { assigned.contains($0) ? nil : $0 }
    }
    let missing = [TableFormat.Column.image, .label].filter { indices[$0] == nil }
    guard missing.isEmpty else { throw missingColumnError(missing, hasHeader: hasHeader, path: path) }
  }

  /// Takes the views from a column `phase`, unless the table has another column for them, or its phases are the splits.
  mutating func findPhases(in rows: [CSVTable.Row]) {
    guard indices[.view] == nil, let index = index(of: Self.phaseName), !indices.values.contains(index) else { return }
    let hasSplits = rows.allSatisfy { DatasetSplit(name: trimmed($0.cells[index])) != nil }
    if !hasSplits { indices[.view] = index }
  }

  package subscript(_ column: TableFormat.Column) -> Int? { indices[column] }

  /// The name in the table, or the default name if the table does not have the column.
  package func name(of column: TableFormat.Column) -> String {
    indices[column].map { names[$0] } ?? column.rawValue
  }

  var unused: [String] {
    names.indices.filter { !indices.values.contains($0) }.map { names[$0] }.filter { !$0.isEmpty }
  }

  /// The column that probably contains the patient, unless `patient` is known.
  var suspectedPatientIndex: Int? {
    guard indices[.patient] == nil, let index = Self.suggestion(for: .patient, among: names) else { return nil }
    return indices.values.contains(index) ? nil : index
  }

  private func index(of name: String) -> Int? {
    Self.index(of: name, among: names)
  }

  /// The index of the column with exactly this name, or else of the first whose name differs only in case.
  static func index(of name: String, among names: [String]) -> Int? {
    names.firstIndex(of: name) ?? names.firstIndex { $0.lowercased() == name.lowercased() }
  }

  /// The index of a column that `columns` gives by its name, or by its number from 1.
  static func index(ofStated name: String, among names: [String], path: String) throws -> Int {
    guard let index = index(of: name, among: names) ?? names.indices.first(where: { $0 + 1 == Int(name) }) else {
      throw DatasetError(path, "no column \(quoted(name)), which `columns` names; the table has \(list(names))")
    }
    return index
  }

  static func isCommon(_ name: String, for column: TableFormat.Column) -> Bool {
    suggestion(for: column, among: [name]) != nil
  }

  /// The index of the column with the most likely common name.
  static func suggestion(for column: TableFormat.Column, among names: [String]) -> Int? {
    let normalized = names.map(normalized)
    return commonNames[column]?.lazy.compactMap { normalized.firstIndex(of: $0) }.first
  }

  fileprivate static func normalized(_ name: String) -> String {
    name.lowercased().filter { $0.isLetter || $0.isNumber }
  }

  /// The columns that probably contain image, label and patient, without default names; `nil` without image or label.
  static func suggestions(for names: [String]) -> [TableFormat.Column: String]? {
    guard let image = suggestion(for: .image, among: names) else { return nil }
    guard names.count == 2 || suggestion(for: .label, among: names) != nil else { return nil }
    return suggestions(for: names, image: image)
  }

  /// Suggests the columns of a table whose column of images is known. The label may be missing.
  static func suggestions(for names: [String], image: Int) -> [TableFormat.Column: String] {
    var indices: [TableFormat.Column: Int] = [.image: image]
    indices[.patient] = suggestion(for: .patient, among: names)
    // In a table of two columns, such as `id,breed`, the other one is the label.
    indices[.label] = suggestion(for: .label, among: names) ?? (names.count == 2 ? 1 - image : nil)
    return indices.mapValues { names[$0] }.filter { $0.value.lowercased() != $0.key.rawValue }
  }

  private func missingColumnError(_ missing: [TableFormat.Column], hasHeader: Bool, path: String) -> DatasetError {
    guard hasHeader else {
      return DatasetError(
        path, "the first row is no header. Set the columns by their numbers, such as `columns: {image: 1, label: 2}`")
    }
    let suggestions = missing.map { column in Self.suggestion(for: column, among: names).map { names[$0] } }
    var assignments = zip(missing, suggestions).map { "\($0.rawValue): \($1.map(YAMLText.scalar) ?? "NAME")" }
    if let index = suspectedPatientIndex { assignments.append("patient: \(YAMLText.scalar(names[index]))") }
    let found = suggestions.compactMap(\.self)
    let details =
      found.count == missing.count
      ? "did you mean \(found.map(quoted).joined(separator: " and "))?" : "the table has \(Self.list(names))."
    let noun = missing.count > 1 ? "columns" : "column"
    let missingNames = missing.map { quoted($0.rawValue) }.joined(separator: " and ")
    return DatasetError(
      path, "missing \(noun) \(missingNames); \(details) Set `columns: {\(assignments.joined(separator: ", "))}`")
  }

  package static func list(_ names: [String]) -> String {
    names.filter { !$0.isEmpty }.prefix(20).map(quoted).joined(separator: ", ")
  }
}

extension CSVTable {
  /// The normalized names of columns that together contain a box.
  private static let boxColumns = [
    ["xmin", "ymin", "xmax", "ymax"], ["x1", "y1", "x2", "y2"], ["left", "top", "right", "bottom"],
    ["x", "y", "width", "height"], ["x", "y", "w", "h"], ["bboxx", "y", "w", "h"],
  ]

  /// Removes rows of empty cells, which spreadsheet programs may write.
  mutating func removeEmptyRows() {
    rows.removeAll { $0.cells.allSatisfy { $0.allSatisfy(\.isWhitespace) } }
  }

  /// Joins the sides of a box into a column `box`, and columns with 1 for the class of an image and 0 for all others
  /// into a column `label`, unless the table or its format has such columns. Boxes are not joined beside masks.
  mutating func joinColumns(_ format: TableFormat) {
    let normalized = columns.map(TableColumns.normalized)
    let sides = Self.boxColumns.lazy.map { $0.compactMap { normalized.firstIndex(of: $0) } }.first { $0.count == 4 }
    let hasObjects = [.mask, .box].contains { (column: TableFormat.Column) in
      format.columns[column] != nil || normalized.contains(column.rawValue)
    }
    if let sides, !hasObjects {
      let hasSize = normalized[sides[2]].hasPrefix("w")
      join(sides, into: .box) { cells in
        let numbers = cells.compactMap { Double($0) }
        guard hasSize, numbers.count == 4 else { return cells.joined(separator: " ") }
        return "\(numbers[0]) \(numbers[1]) \(numbers[0] + numbers[2]) \(numbers[1] + numbers[3])"
      }
    }
    guard format.columns[.label] == nil, TableColumns.suggestion(for: .label, among: columns) == nil else { return }

    func isMember(_ cell: String) -> Bool? {
      guard let number = decimalNumber(trimmed(cell)), number == 0 || number == 1 else { return nil }
      return number == 1
    }

    let classes = columns.indices.filter { column in
      !columns[column].isEmpty && rows.allSatisfy { isMember($0.cells[column]) != nil }
    }
    // Columns such as `male` and `female` beside others of unknown meaning are no classes.
    let known = [.image, .patient].compactMap { TableColumns.suggestion(for: $0, among: columns) }
    let others = columns.indices.filter { !columns[$0].isEmpty && !classes.contains($0) && !known.contains($0) }
    let defaultNames = TableFormat.Column.allCases.map(\.rawValue) + [TableColumns.phaseName]
    let knownNames = Array(format.columns.values) + defaultNames
    guard classes.count > 1, others.allSatisfy({ knownNames.contains(columns[$0]) }),
      rows.allSatisfy({ row in classes.count { isMember(row.cells[$0]) == true } == 1 })
    else { return }
    let names = classes.map { columns[$0] }
    join(classes, into: .label) { cells in
      guard let index = cells.firstIndex(where: { isMember($0) == true }) else { return "" }
      return names[index]
    }
  }

  /// Adds a column for others, which lose their names.
  private mutating func join(_ indices: [Int], into column: TableFormat.Column, _ text: ([String]) -> String) {
    for index in indices {
      columns[index] = ""
    }
    columns.append(column.rawValue)
    for row in rows.indices {
      let cells = indices.map { rows[row].cells[$0] }
      rows[row].cells.append(text(cells))
    }
  }
}

/// The way in which a table lists images: the fields `columns`, `root`, `label_threshold` and `single_label` of `data`.
package struct TableFormat: Codable, Sendable, Equatable {
  /// The columns that are read, with their default names.
  package enum Column: String, Codable, CodingKeyRepresentable, CaseIterable, Sendable {
    case image, label, mask

    /// An annotated object: left, top, right and bottom in pixels.
    case box

    case split, patient, slice, group

    /// The view or phase in which an image shows its patient.
    case view

    /// The hospital or other source of an image.
    case site
  }

  /// The names of columns in the table, or their numbers from 1. Contains only columns without the default name.
  package var columns: [Column: String] = [:]

  /// The folder in which the table's paths begin, which may then be absolute or links; `nil` for the folder of the
  /// table.
  package var root: String?

  /// Divides numeric labels into two classes, below the threshold and others; `nil` if every label is a class.
  package var labelThreshold: Double?

  /// Divides the images into two classes, those with this one among their labels and others; `nil` if every label is a
  /// class.
  package var singleLabel: String?

  package init() {}

  package static let fields = [
    FieldDefinition(
      "columns",
      """
      The names of a table's columns, if they differ from the usual ones: `{image: img_filename, label: y, group: \
      place}`. Columns without a header have numbers: `{image: 1, label: 2}`. Beside `images`, the column of each \
      field: `{patient: Id, label: Category}`.
      """),
    FieldDefinition(
      "root",
      """
      The folder where patterns or a table's paths begin. They may then be absolute, and links may lead to other \
      folders. Nothing is written there.
      """),
    FieldDefinition(
      "label_threshold",
      """
      Divides labels that are numbers, such as probabilities, into two classes: `0.5` gives `below 0.5` and `from \
      0.5`.
      """),
    FieldDefinition(
      "single_label",
      """
      For tables with several labels per image, in one cell or in several rows: `Effusion` gives the classes `no \
      Effusion` and `Effusion`. An empty cell means that the image has none of the labels.
      """),
  ]

  /// - Parameter directory: the base of relative paths; `nil` to keep them as written.
  package init(_ fields: DocumentFields, directory: URL?) throws {
    if let field = fields["columns"] {
      let names = try field.fields(known: Column.allCases.map(\.rawValue))
      for column in Column.allCases {
        columns[column] = try names[column.rawValue]?.text(expected: "the name of a column") { !$0.isEmpty }
      }
    }
    root = try fields["root"]?.path(directory, expected: "a directory", kind: .directory)
    labelThreshold = try fields["label_threshold"]?.number(in: -1e30...1e30)
    singleLabel = try fields["single_label"]?.text(expected: ClassName.requirement, where: ClassName.isValid)
    if labelThreshold != nil { try fields["single_label"]?.reject("`label_threshold` already defines the classes") }
  }
}

extension TableFormat {
  /// Returns the class of an image: its label, or one of two classes if there is a threshold or a single label.
  /// - Parameter labels: the image's own cell, which is empty if it has no label, followed by the cells of its other
  ///   rows.
  func className(labels: [String], location: String) throws -> String {
    if let singleLabel {
      let hasLabel = labels.contains { SeveralLabels.labels(in: $0).contains(singleLabel) }
      return SeveralLabels.classes(ofSingleLabel: singleLabel)[hasLabel ? 1 : 0]
    }
    // Images without a label are left out later.
    guard let label = labels.first, !label.isEmpty else { return "" }
    guard ClassName.isValid(label) else {
      // Lists of labels are often too long for a class.
      guard label.contains("|"), let first = SeveralLabels.labels(in: label).first else {
        throw DatasetError(location, expected: ClassName.requirement, found: quoted(label))
      }
      throw DatasetError(location, "\(SeveralLabels.problem). \(SeveralLabels.advice(label: first))")
    }
    guard let labelThreshold else { return label }
    guard let number = decimalNumber(label) else {
      throw DatasetError(location, expected: "a number, as `label_threshold` is set", found: quoted(label))
    }
    return "\(number < labelThreshold ? "below" : "from") \(String(format: "%g", labelThreshold))"
  }
}
