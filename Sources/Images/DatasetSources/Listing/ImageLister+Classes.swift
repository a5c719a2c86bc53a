import Documents
import Foundation

/// Finds the fields that could be the class, and helps the user to choose one.
extension ImageLister {
  /// A field of the paths, or a column of the table, whose values could be the classes.
  struct ClassCandidate {
    /// The name for messages, such as `{id}`.
    let name: String

    let values: FieldValues

    /// The layout in which the candidate is the class.
    let layout: DatasetLayout

    /// Whether the user has to confirm the candidate even if there is no other.
    let isDoubtful: Bool
  }

  /// The patterns, and the values of each field with their numbers of files.
  var description: [String] {
    let volumeCount = records.count(where: \.scan.pixels.isVolume)
    let counts = [(count: records.count - volumeCount, noun: "image"), (count: volumeCount, noun: "volume")]
    let files = counts.filter { $0.count > 0 }.map { $0.count.counted($0.noun) }.joined(separator: " and ")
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

  var classCandidates: [ClassCandidate] {
    let patients = records.map { $0.values["patient"] }
    // What looks like two views of a patient can be two classes, such as before and after a treatment.
    let fields = layout.pathFields.filter { !DatasetLayout.roles.contains($0) || $0 == "view" }
    return fields.compactMap { candidate(field: $0, patients: patients) }
      + (table?.unusedColumns ?? []).compactMap { candidate(column: $0, patients: patients) }
  }

  private func candidate(field: String, patients: [String?]) -> ClassCandidate? {
    let values = values(of: field)
    guard values.canBeClass(patients: patients, allowsManyNumbers: isFolder(field), allowsStrays: true) else {
      return nil
    }
    // A folder that has not become the class is as likely a collection.
    let isDoubtful = field == "view" || isFolder(field)
    return ClassCandidate(name: "{\(field)}", values: values, layout: layout(withLabel: field), isDoubtful: isDoubtful)
  }

  private func candidate(column: Int, patients: [String?]) -> ClassCandidate? {
    let name = table?.table.columns[column] ?? ""
    let values = FieldValues(values: records.map { $0.rows.first.map { trimmed($0.cells[column]) } })
    let isNamedLikeClass = TableColumns.isCommon(name, for: "label")
    guard values.canBeClass(patients: patients, allowsManyNumbers: isNamedLikeClass) else { return nil }
    var labeled = layout
    labeled.table?.columns["label"] = name
    return ClassCandidate(name: "column \(quoted(name))", values: values, layout: labeled, isDoubtful: false)
  }

  /// The only candidate for the class, with its source and values; `nil` if there are others, or if it is doubtful.
  package var onlyClassCandidate: (description: String, layout: DatasetLayout)? {
    let candidates = classCandidates
    guard candidates.count == 1, tableAdvice.isEmpty, let only = candidates.first, !only.isDoubtful else { return nil }
    let source = only.layout.table == layout.table ? "the names of the files" : "the \(only.name)"
    return ("\(source): \(only.values.description)", only.layout)
  }

  /// Lists the candidates for the class, each with the lines that choose it.
  var missingClassError: DatasetError {
    let choices = classCandidates.flatMap { candidate in
      let newLines = candidate.layout.lines.filter { !layout.lines.contains($0) }
      return ["  \(candidate.name): \(candidate.values.description)"] + newLines.map { "      \($0)" }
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
