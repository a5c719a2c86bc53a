import Documents
import Foundation

/// The path fields and table columns that could be the label of a dataset whose layout has none.
package struct LabelCandidates {
  private struct Candidate {
    /// The name for messages, such as `{id}`.
    let name: String

    let values: FieldValues

    /// The layout in which the candidate is the label.
    let layout: DatasetLayout

    /// Whether the candidate is too doubtful to be chosen automatically, even if it is the only one.
    var needsConfirmation = false
  }

  private let lister: ImageLister
  private var candidates: [Candidate] = []

  private var layout: DatasetLayout { lister.layout }

  var isEmpty: Bool { candidates.isEmpty }

  package init(_ lister: ImageLister) {
    self.lister = lister
    let patients = lister.values(of: "patient").values
    // What looks like two views of a patient can be two classes, such as before and after a treatment.
    for field in layout.pathFields where !DatasetLayout.reservedFields.contains(field) || field == "view" {
      addCandidate(field: field, patients: patients)
    }
    guard let table = lister.table else { return }
    for index in table.unusedColumns {
      addCandidate(column: table.csv.columns[index], at: index, patients: patients)
    }
  }

  private mutating func addCandidate(field: String, patients: [String?]) {
    let values = lister.values(of: field)
    let isFolder = layout.patterns.contains { $0.hasFolder(endingWith: field) }
    guard values.canBeClass(patients: patients, allowsManyNumbers: isFolder, allowsRareValues: true) else { return }
    // Folders that were not recognized as classes may be separate datasets that were merged.
    let isAmbiguous = field == "view" || isFolder
    candidates.append(
      Candidate(name: "{\(field)}", values: values, layout: layout(withLabel: field), needsConfirmation: isAmbiguous))
  }

  private mutating func addCandidate(column: String, at index: Int, patients: [String?]) {
    let values = FieldValues(values: lister.records.map { $0.rows.first.map { trimmed($0.cells[index]) } })
    let isAlias = TableColumns.isAlias(column, for: "label")
    guard values.canBeClass(patients: patients, allowsManyNumbers: isAlias) else { return }
    var labeled = layout
    labeled.table?.columns["label"] = column
    candidates.append(Candidate(name: "column \(quoted(column))", values: values, layout: labeled))
  }

  /// Returns the layout in which a path field is renamed to `label`.
  private func layout(withLabel field: String) -> DatasetLayout {
    var labeled = layout
    labeled.images = layout.images.map { $0.renaming(field, to: "label") }
    labeled.table?.columns["label"] = layout.table?.columns[field]
    labeled.table?.columns[field] = nil
    // The pattern of the masks changes only if the images lack the field, or cannot be paired without it.
    let otherKeys = layout.imageFields.filter { $0 != field && layout.masks?.fields.contains($0) == true }
    let keys = Set(lister.records.map { record in otherKeys.map { record.values[$0].map(Spelling.normalizedID) } })
    if !layout.imageFields.contains(field) || keys.count < lister.records.count {
      labeled.masks = layout.masks?.renaming(field, to: "label")
    }
    return labeled
  }

  /// Returns the only candidate, unless it needs confirmation or an unreadable table might have the labels instead.
  package func unambiguousChoice() -> (description: String, layout: DatasetLayout)? {
    guard candidates.count == 1, let only = candidates.first, !only.needsConfirmation, unreadableTableHints().isEmpty
    else { return nil }
    let source = only.layout.table == layout.table ? "the names of the files" : "the \(only.name)"
    return ("\(source): \(only.values.description)", only.layout)
  }

  /// Returns an error that lists the candidates, each with the lines of a study file that select it.
  func error() -> DatasetError {
    let key = layout.pathFields.first { $0 != "split" } ?? "id"
    let advice =
      isEmpty
      ? """
      No field looks like a label. Name a part of the path `{label}`, or add a CSV file that has the classes, \
      with `table: FILE` and `columns: {\(key): COLUMN, label: COLUMN}`.
      """
      : "Each of these could be the class. To choose one, put its lines into `data` of the study file:"
    var details = lister.summaryLines + [advice]
    for candidate in candidates {
      details.append("  \(candidate.name): \(candidate.values.description)")
      details += candidate.layout.lines.filter { !layout.lines.contains($0) }.map { "      \($0)" }
    }
    if layout.masks != nil {
      details.append(
        """
        If the class is whether a mask marks anything, set `label_from_mask: presence`; if it is the value of the \
        mask, set `label_from_mask: value`.
        """)
    }
    return DatasetError(layout.root, "the class is not clear: no field is `label`", lacksClasses: true)
      .adding(details: details + unreadableTableHints())
  }

  /// Searches the folder for a workbook and for an invalid CSV file, which may have the labels, and describes them.
  private func unreadableTableHints() -> [String] {
    guard layout.table == nil, let files = try? FileTree(below: URL(fileURLWithPath: layout.root)).visibleFiles else {
      return []
    }
    let workbooks = files.filter { ["ods", "xls", "xlsx"].contains(NSString(string: $0).pathExtension.lowercased()) }
    let hints = workbooks.prefix(1).map {
      "If the workbook \(quoted($0)) has the classes, save it as CSV in the same folder."
    }
    for file in files.filter(TableSuggestion.isTable).prefix(JoinColumn.maxTables) {
      do {
        _ = try CSVTable.read("\(layout.root)/\(file)") { !CSVTable.containsImageName($0) }
      } catch {
        return hints + ["If the table \(quoted(file)) has the classes, correct it: \(error)"]
      }
    }
    return hints
  }
}
