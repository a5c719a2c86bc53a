import Documents
import Foundation

/// The values that a field or a column has in the images of a dataset.
struct FieldValues {
  private static let maxListed = 8

  /// The maximum number of different numbers that count as classes. If there are more, they are measurements or
  /// counters.
  private static let maxNumberedClasses = 10

  /// The value of the field for each image; `nil` if it has none.
  let values: [String?]

  /// The number of occurrences of each value, sorted by value.
  var counts: [(value: String, count: Int)] {
    let counts = Dictionary(grouping: values.compactMap(\.self), by: \.self).mapValues(\.count)
    return ClassName.sorted(Set(counts.keys)).map { ($0, counts[$0, default: 0]) }
  }

  /// Whether the values can be classes: there are several, and most have enough patients for three splits.
  /// - Parameters:
  ///   - patients: the patient of each image; `nil` if it is unknown.
  ///   - allowsManyNumbers: `true` for folders, and columns whose names mean the class.
  ///   - allowsStrays: whether many rare values are acceptable if they are those of a few images, which have odd names.
  func canBeClass(patients: [String?], allowsManyNumbers: Bool = false, allowsStrays: Bool = false) -> Bool {
    var patientsByValue: [String: Set<String>] = [:]
    for (index, value) in values.enumerated() {
      guard let value, !value.isEmpty else { continue }
      patientsByValue[value, default: []].insert(patients[index] ?? "image \(index)")
    }
    let count = patientsByValue.count
    let areNumbers = patientsByValue.keys.allSatisfy { decimalNumber($0) != nil }
    guard ClassName.allowedCount.contains(count), allowsManyNumbers || !areNumbers || count <= Self.maxNumberedClasses
    else { return false }
    let sizes = patientsByValue.values.map(\.count)
    let frequent = sizes.filter { $0 >= SplitFractions.minFolds }
    let coversMost = 5 * frequent.reduce(0, +) >= 4 * sizes.reduce(0, +)
    return frequent.count > 1 && (2 * frequent.count >= count || (allowsStrays && coversMost))
  }

  /// A summary of the values, such as `benign (20), malignant (22)`, or the number and the range of many values.
  var description: String {
    let counts = counts.map { (value: $0.value.isEmpty ? "empty" : DocumentField.truncated($0.value), count: $0.count) }
    guard counts.count > Self.maxListed else { return counts.map { "\($0) (\($1))" }.joined(separator: ", ") }
    let sizes = [counts.map(\.count).min(), counts.map(\.count).max()].compactMap(\.self).uniqued()
    return """
      \(counts.count) values from \(counts[0].value) to \(counts[counts.count - 1].value) \
      (\(sizes.map(String.init).joined(separator: " to ")) each)
      """
  }
}

/// Describes a dataset by the values of its fields.
extension ImageLister {
  /// The patterns, and the values of each field with their numbers of files.
  var description: [String] {
    let volumeCount = records.count(where: \.scan.pixels.isVolume)
    let counts = [(records.count - volumeCount, "image"), (volumeCount, "volume")].filter { $0.0 > 0 }
    let files = counts.map { $0.counted($1) }.joined(separator: " and ")
    let maskedCount = records.count { !$0.masks.isEmpty }
    let fields = (layout.recordFields + DatasetLayout.roles).uniqued().compactMap { field -> [String]? in
      let values = values(of: field)
      return values.counts.isEmpty ? nil : ["  {\(field)}", values.description]
    }
    return layout.lines + ["\(files), \(maskedCount) with a mask:"] + TextTable(fields, textColumns: 2).lines
  }

  private func values(of field: String) -> FieldValues {
    FieldValues(values: records.map { $0.values[field] })
  }

  /// Whether a field or the masks define the classes, or all images are unusable.
  var hasClasses: Bool {
    records.isEmpty || records.contains { layout.maskClass == nil ? $0.values["label"] != nil : !$0.masks.isEmpty }
  }

  /// Every field and column that can be the class, each with the layout in which it is.
  var classCandidates: [(name: String, values: FieldValues, layout: DatasetLayout)] {
    let patients = records.map { $0.values["patient"] }
    var candidates: [(name: String, values: FieldValues, layout: DatasetLayout)] = []
    // What looks like two views of a patient can be two classes, such as before and after a treatment.
    let fields = layout.pathFields.filter { !DatasetLayout.roles.contains($0) || $0 == "view" }
    for field in fields {
      let values = values(of: field)
      guard values.canBeClass(patients: patients, allowsManyNumbers: isFolder(field), allowsStrays: true) else {
        continue
      }
      candidates.append(("{\(field)}", values, layout(withLabel: field)))
    }
    for column in table?.unusedColumns ?? [] {
      let name = table?.table.columns[column] ?? ""
      let values = FieldValues(values: records.map { $0.rows.first.map { trimmed($0.cells[column]) } })
      guard values.canBeClass(patients: patients, allowsManyNumbers: TableColumns.isCommon(name, for: "label")) else {
        continue
      }
      var labeled = layout
      labeled.table?.columns["label"] = name
      candidates.append(("column \(quoted(name))", values, labeled))
    }
    return candidates
  }

  /// The only candidate for the class, with its source and values; `nil` if there are others, or if it is doubtful.
  package var onlyClassCandidate: (description: String, layout: DatasetLayout)? {
    let candidates = classCandidates
    guard candidates.count == 1, tableAdvice.isEmpty else { return nil }
    let (name, values, labeled) = candidates[0]
    // A folder that has not become the class is as likely a collection.
    let doubtful = ["view"] + layout.pathFields.filter(isFolder)
    guard !doubtful.contains(where: { name == "{\($0)}" }) else { return nil }
    let source = labeled.table == layout.table ? "the names of the files" : "the \(name)"
    return ("\(source): \(values.description)", labeled)
  }

  /// Lists the candidates for the class, each with the lines that choose it.
  var missingClassError: DatasetError {
    let choices = classCandidates.flatMap { name, values, labeled in
      ["  \(name): \(values.description)"] + labeled.lines.filter { !layout.lines.contains($0) }.map { "      \($0)" }
    }
    let key = layout.pathFields.first { $0 != "split" } ?? "id"
    let advice =
      choices.isEmpty
      ? """
      No field has values like classes. Name a part of the path `{label}`, or add a CSV file that has the classes, \
      with `table: FILE` and `columns: {\(key): COLUMN, label: COLUMN}`.
      """
      : "Each of these could be the class. To choose one, put its lines into `data` of the study file:"
    return DatasetError(layout.root, "the class is not clear: no field is `label`")
      .adding(details: description + [advice] + choices + maskAdvice + tableAdvice).lackingClasses
  }

  private var maskAdvice: [String] {
    guard layout.masks != nil else { return [] }
    return [
      """
      If the class is whether a mask marks anything, set `label_from_mask: presence`; if it is the value of the mask, \
      set `label_from_mask: value`.
      """
    ]
  }

  /// Names a workbook and a table that were passed over, since they may have the classes.
  private var tableAdvice: [String] {
    let files = table == nil ? (try? FileTree(below: URL(fileURLWithPath: layout.root)).visibleFiles) ?? [] : []
    let workbook = files.first { ["ods", "xls", "xlsx"].contains(NSString(string: $0).pathExtension.lowercased()) }
    let advice = workbook.map { "If the workbook \(quoted($0)) has the classes, save it as CSV in the same folder." }
    let failure = files.filter(TableSuggestion.isTable).prefix(TableKey.maxTables).lazy.compactMap(readingFailure).first
    return [advice, failure].compactMap(\.self)
  }

  /// Returns why a table in the folder cannot be read; `nil` if it can.
  private func readingFailure(ofTable file: String) -> String? {
    do {
      _ = try FieldTable.read("\(layout.root)/\(file)") { !FieldTable.isData($0) }
      return nil
    } catch {
      return "If the table \(quoted(file)) has the classes, correct it: \(error)"
    }
  }

  private func isFolder(_ field: String) -> Bool {
    (layout.images + [layout.masks].compactMap(\.self)).contains { $0.text.contains("{\(field)}/") }
  }

  /// The layout in which a field is the class. The masks keep their pattern if the other fields pair them.
  private func layout(withLabel field: String) -> DatasetLayout {
    var labeled = layout
    labeled.images = layout.images.map { $0.renaming(field, to: "label") }
    labeled.table?.columns["label"] = layout.table?.columns[field]
    labeled.table?.columns[field] = nil
    let others = layout.imageFields.filter { $0 != field && layout.masks?.fields.contains($0) == true }
    let keys = Set(records.map { record in others.map { record.values[$0].map(FieldTable.key) } })
    if keys.count < records.count || labeled.images == layout.images {
      labeled.masks = layout.masks?.renaming(field, to: "label")
    }
    return labeled
  }
}
