import Documents

/// The fields (path placeholders and table columns) that could be the label of a dataset whose layout has none.
package struct LabelCandidates {
  private struct Candidate {
    /// The name for messages, such as `{id}`.
    let name: String

    let values: FieldValues

    /// The layout in which the candidate is the label.
    let layout: DatasetLayout

    /// Whether the candidate is never chosen automatically, even if it is the only one.
    var isDoubtful = false
  }

  private let lister: ImageLister
  private var candidates: [Candidate] = []
  private let unreadableTables: [UnreadableTable]

  private var layout: DatasetLayout { lister.layout }

  var isEmpty: Bool { candidates.isEmpty }

  package init(_ lister: ImageLister) {
    self.lister = lister
    unreadableTables = lister.layout.table == nil ? UnreadableTable.find(in: lister.layout.root) : []
    let patients = lister.values(of: FieldName.patient).values
    // What looks like two views of a patient can be two classes, such as before and after a treatment.
    let fields = layout.pathFields.filter { !FieldName.attributes.contains($0) || $0 == FieldName.view }
    candidates = fields.compactMap { candidate(field: $0, patients: patients) }
    guard let table = lister.table else { return }
    let names = table.csv.columns
    candidates += table.unusedColumns.compactMap { candidate(column: names[$0], at: $0, patients: patients) }
  }

  private func candidate(field: String, patients: [String?]) -> Candidate? {
    let values = lister.values(of: field)
    let isFolder = layout.patterns.contains { $0.hasFolder(endingWith: field) }
    guard values.canBeClass(patients: patients, allowsManyNumbers: isFolder, allowsRareValues: true) else { return nil }
    // Folders that were not recognized as classes may be separate datasets that were merged.
    let isDoubtful = field == FieldName.view || isFolder
    return Candidate(name: "{\(field)}", values: values, layout: layout(withLabel: field), isDoubtful: isDoubtful)
  }

  private func candidate(column: String, at index: Int, patients: [String?]) -> Candidate? {
    let values = FieldValues(values: lister.records.map { $0.rows.first.map { trimmed($0.cells[index]) } })
    let isAlias = TableColumns.isAlias(column, for: FieldName.label)
    guard values.canBeClass(patients: patients, allowsManyNumbers: isAlias) else { return nil }
    var labeled = layout
    labeled.table?.columns[FieldName.label] = column
    return Candidate(name: "column \(quoted(column))", values: values, layout: labeled)
  }

  /// Returns the layout in which a path field is renamed to `label`.
  private func layout(withLabel field: String) -> DatasetLayout {
    var labeled = layout
    labeled.images = layout.images.map { $0.renaming(field, to: FieldName.label) }
    labeled.table?.columns[FieldName.label] = layout.table?.columns[field]
    labeled.table?.columns[field] = nil
    if !layout.imageFields.contains(field) || !canPairMasks(without: field) {
      labeled.masks = layout.masks?.renaming(field, to: FieldName.label)
    }
    return labeled
  }

  /// Whether the other fields that images and masks share have a unique combination of values for each image.
  private func canPairMasks(without field: String) -> Bool {
    let otherFields = layout.imageFields.filter { $0 != field && layout.masks?.fields.contains($0) == true }
    let keys = lister.records.map { record in otherFields.map { record.values[$0].map(TextNormalization.normalizedID) }
    }
    return Set(keys).count == keys.count
  }

  /// Returns the only candidate, unless it is doubtful or an unreadable table might have the labels instead.
  package func unambiguousChoice() -> (description: String, layout: DatasetLayout)? {
    guard candidates.count == 1, unreadableTables.isEmpty else { return nil }
    guard let only = candidates.first, !only.isDoubtful else { return nil }
    let source = only.layout.table == layout.table ? "the names of the files" : "the \(only.name)"
    return ("\(source): \(only.values.description)", only.layout)
  }

  /// Returns an error that lists the candidates, each with the lines of a study file that select it.
  func error() -> DatasetError {
    let key = layout.pathFields.first { $0 != FieldName.split } ?? FieldName.id
    let advice =
      isEmpty
      ? """
      No field looks like a label. Name a part of the path `{label}`, or add a CSV file that has the classes, \
      with `table: FILE` and `columns: {\(key): COLUMN, label: COLUMN}`.
      """
      : "Each of these could be the class. To choose one, add the lines below it to `data` in the study file:"
    var details = lister.summaryLines + [advice]
    for candidate in candidates {
      details.append("  \(candidate.name): \(candidate.values.description)")
      details += candidate.layout.summaryLines.filter { !layout.summaryLines.contains($0) }.map { "      \($0)" }
    }
    if layout.masks != nil {
      details.append(
        """
        If the class is whether a mask marks anything, set `label_from_mask: presence`; if it is the value of the \
        mask, set `label_from_mask: value`.
        """)
    }
    return DatasetError(layout.root, "the class is not clear: no field is `label`", lacksClasses: true)
      .adding(details: details + unreadableTables.map(\.hint))
  }
}
