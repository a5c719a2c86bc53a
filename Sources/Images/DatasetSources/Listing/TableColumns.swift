import Documents
import Foundation
import Images

/// Finds the columns of a table by their names.
package enum TableColumns {
  /// Common names, the most likely first, without spaces and punctuation. Only suggested, since they can be ambiguous.
  private static let commonNames: [String: [String]] = [
    "image": [
      "image", "imagefilename", "imgfilename", "imagefile", "imagepath", "imgpath", "imgfile", "filename", "filepath",
      "file", "path", "imagename", "imgname", "img", "picture", "photo", "imageindex", "imageid", "isicid", "id",
      "patientid",
    ],
    "label": [
      "label", "labels", "labelname", "class", "classname", "category", "target", "y", "classification", "diagnosis",
      "dx", "findinglabels", "finding",
    ],
    "patient": ["patient", "patientid", "subject", "subjectid", "lesionid", "participantid", "caseid", "studyid"],
  ]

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

  static func isCommon(_ name: String, for field: String) -> Bool {
    suggestion(for: field, among: [name]) != nil
  }

  /// The index of the column with the most likely common name.
  static func suggestion(for field: String, among names: [String]) -> Int? {
    let normalized = names.map(normalized)
    return commonNames[field]?.lazy.compactMap { normalized.firstIndex(of: $0) }.first
  }

  fileprivate static func normalized(_ name: String) -> String {
    name.lowercased().filter { $0.isLetter || $0.isNumber }
  }

  /// Suggests the columns of a table whose column of images is known, apart from those with the name of their field.
  /// The label may be missing.
  static func suggestions(for names: [String], image: Int) -> [String: String] {
    var indices = ["image": image]
    indices["patient"] = suggestion(for: "patient", among: names)
    // In a table of two columns, such as `id,breed`, the other one is the label.
    let isLabel = names.count == 2 && indices["patient"] != 1 - image && !DatasetLayout.isField(names[1 - image])
    indices["label"] = suggestion(for: "label", among: names) ?? (isLabel ? 1 - image : nil)
    return indices.mapValues { names[$0] }.filter { $0.value.lowercased() != $0.key }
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

  /// The indices of the four columns that together contain a box; `nil` if there are none.
  private var boxSides: [Int]? {
    let normalized = columns.map(TableColumns.normalized)
    return Self.boxColumns.lazy.map { $0.compactMap { normalized.firstIndex(of: $0) } }.first { $0.count == 4 }
  }

  /// Whether the names of some columns suggest boxes, in a form that can be read or in another one.
  var seemsToHaveBoxes: Bool {
    let names: Set = ["box", "boxes", "bbox", "bboxes", "boundingbox", "bboxx", "xmin", "xcenter", "centerx"]
    return boxSides != nil || !names.isDisjoint(with: columns.map(TableColumns.normalized))
  }

  /// The assumption with which boxes are read; `nil` if the names of their columns leave no doubt.
  var boxConvention: String? {
    guard let names = boxSides?.map({ columns[$0] }) else {
      return "Boxes are read as left, top, right and bottom. For sizes, use columns `x`, `y`, `width` and `height`."
    }
    guard TableColumns.normalized(names[2]).hasPrefix("w") else { return nil }
    return """
      The columns \(quoted(names[0])) and \(quoted(names[1])) are read as the top left corner of a box. If they are \
      its center, subtract half of its size.
      """
  }

  /// Joins the sides of a box into a column `box`, unless the table has a column of boxes or of masks.
  /// - Parameter stated: the columns that the study file names, by field.
  mutating func joinBoxColumns(stated: [String: String]) {
    let normalized = columns.map(TableColumns.normalized)
    guard let sides = boxSides, !["mask", "box"].contains(where: { stated[$0] != nil || normalized.contains($0) }),
      !sides.contains(where: { stated.values.contains(columns[$0]) })
    else { return }
    let hasSize = normalized[sides[2]].hasPrefix("w")
    join(sides, into: "box") { cells in
      let numbers = cells.compactMap { Double($0) }
      guard hasSize, numbers.count == 4 else { return cells.joined(separator: " ") }
      return "\(numbers[0]) \(numbers[1]) \(numbers[0] + numbers[2]) \(numbers[1] + numbers[3])"
    }
  }

  /// Joins columns with 1 for the class of an image and 0 for all others into a column `label`, unless there is one.
  /// - Parameter stated: the columns that the study file names, by field.
  mutating func joinClassColumns(stated: [String: String]) {
    guard stated["label"] == nil, TableColumns.suggestion(for: "label", among: columns) == nil else { return }

    func isMember(_ cell: String) -> Bool? {
      guard let number = decimalNumber(trimmed(cell)), number == 0 || number == 1 else { return nil }
      return number == 1
    }

    let classes = columns.indices.filter { column in
      !columns[column].isEmpty && rows.allSatisfy { isMember($0.cells[column]) != nil }
    }
    // Columns such as `male` and `female` beside others of unknown meaning are no classes.
    let known = ["image", "patient"].compactMap { TableColumns.suggestion(for: $0, among: columns) }
    let others = columns.indices.filter { !columns[$0].isEmpty && !classes.contains($0) && !known.contains($0) }
    let knownNames = Array(stated.values) + FieldTable.fileFields + DatasetLayout.roles + ["phase"]
    guard classes.count > 1, others.allSatisfy({ knownNames.contains(columns[$0]) }),
      rows.allSatisfy({ row in classes.count { isMember(row.cells[$0]) == true } == 1 })
    else { return }
    let names = classes.map { columns[$0] }
    join(classes, into: "label") { cells in
      guard let index = cells.firstIndex(where: { isMember($0) == true }) else { return "" }
      return names[index]
    }
  }

  /// Adds a column for others, which lose their names.
  private mutating func join(_ indices: [Int], into name: String, _ text: ([String]) -> String) {
    for index in indices {
      columns[index] = ""
    }
    columns.append(name)
    for row in rows.indices {
      let cells = indices.map { rows[row].cells[$0] }
      rows[row].cells.append(text(cells))
    }
  }
}
