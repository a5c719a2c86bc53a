import Documents

/// The fields (path placeholders and table columns) that could be the label of a dataset whose layout has none.
package struct LabelCandidates {
  private struct Candidate {
    /// The name for messages, such as `{id}`.
    let name: String

    /// The origin of the labels for messages, such as "the names of the files".
    let source: String

    let values: FieldValues

    /// The layout in which the candidate is the label.
    let labeledLayout: DatasetLayout

    /// Whether the candidate is never chosen automatically, even if it is the only one.
    var requiresConfirmation = false
  }

  private let listing: ImageListing
  private var candidates: [Candidate] = []

  /// Advice on spreadsheets and invalid CSV files in the folder, which may have the labels. It searches the folder.
  private var unreadableTableHints: [String] { layout.table == nil ? UnreadableTables.hints(in: layout.root) : [] }

  private var layout: DatasetLayout { listing.layout }

  var isEmpty: Bool { candidates.isEmpty }

  package init(_ listing: ImageListing) {
    self.listing = listing
    let patients = listing.values(of: FieldName.patient).values
    // What looks like two views of a patient can be two classes, such as before and after a treatment.
    let fields = layout.pathFields.filter { !FieldName.attributes.contains($0) || $0 == FieldName.view }
    candidates = fields.compactMap { candidate(placeholder: $0, patients: patients) }
    guard let table = listing.table else { return }
    let names = table.csv.columns
    candidates += table.unusedColumns.compactMap { candidate(column: names[$0], at: $0, patients: patients) }
  }

  private func candidate(placeholder field: String, patients: [String?]) -> Candidate? {
    let values = listing.values(of: field)
    let isFolder = layout.patterns.contains { $0.hasFolder(endingWith: field) }
    guard values.canBeClassLabels(patients: patients, allowsManyNumericClasses: isFolder, allowsRareValues: true) else {
      return nil
    }
    // Folders that were not recognized as classes may be separate datasets that were merged.
    return Candidate(
      name: "{\(field)}", source: "the names of the files", values: values, labeledLayout: renamingToLabel(field),
      requiresConfirmation: field == FieldName.view || isFolder)
  }

  private func candidate(column: String, at index: Int, patients: [String?]) -> Candidate? {
    let values = FieldValues(values: listing.records.map { $0.rows.first.map { trimmed($0.cells[index]) } })
    let isAlias = TableColumns.isAlias(column, for: FieldName.label)
    guard values.canBeClassLabels(patients: patients, allowsManyNumericClasses: isAlias) else { return nil }
    var labeled = layout
    labeled.table?.columns[FieldName.label] = column
    let name = "column \(quoted(column))"
    return Candidate(name: name, source: "the \(name)", values: values, labeledLayout: labeled)
  }

  /// Returns the layout in which a placeholder is renamed to `{label}`.
  private func renamingToLabel(_ field: String) -> DatasetLayout {
    var labeled = layout
    labeled.images = layout.images.map { $0.renaming(field, to: FieldName.label) }
    labeled.table?.columns[FieldName.label] = layout.table?.columns[field]
    labeled.table?.columns[field] = nil
    // If possible, masks keep the old name. They are then not joined on the label, and still match a relabeled image.
    if layout.imageFields.contains(field), canPairMasks(without: field) { return labeled }
    labeled.masks = layout.masks?.renaming(field, to: FieldName.label)
    return labeled
  }

  /// Whether the other placeholders that images and masks share have a unique combination of values for each image.
  private func canPairMasks(without field: String) -> Bool {
    let others = layout.sharedMaskFields.filter { $0 != field }
    let keys = listing.records.map { record in others.map { record.values[$0].map(TextNormalization.normalizedID) } }
    return Set(keys).count == keys.count
  }

  /// Returns the only candidate, unless it requires confirmation or an unreadable table might have the labels instead.
  package func unambiguousChoice() -> (description: String, layout: DatasetLayout)? {
    guard candidates.count == 1, let only = candidates.first, !only.requiresConfirmation else { return nil }
    guard unreadableTableHints.isEmpty else { return nil }
    return ("\(only.source): \(only.values.description)", only.labeledLayout)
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
    var details = listing.summaryLines + [advice]
    for candidate in candidates {
      details.append("  \(candidate.name): \(candidate.values.description)")
      let changedLines = candidate.labeledLayout.summaryLines.filter { !layout.summaryLines.contains($0) }
      details += changedLines.map { "      \($0)" }
    }
    if layout.masks != nil {
      details.append(
        """
        If the class is whether a mask marks anything, set `label_from_mask: presence`; if it is the value of the \
        mask, set `label_from_mask: value`.
        """)
    }
    return DatasetError(layout.root, "the class is not clear: no field is `label`", hasNoLabels: true)
      .adding(details: details + unreadableTableHints)
  }
}
