import Documents
import Images

/// The placeholders and columns that could be the labels of images whose layout has none.
package struct LabelCandidates {
  package struct Candidate {
    /// The name for messages, such as `{field1}` or ``column `grade` ``.
    package let name: String

    /// The layout in which the candidate has the labels.
    package let layout: DatasetLayout

    package let kind: Kind
  }

  /// What the name of a candidate says about it.
  package enum Kind {
    /// It is called a label, as a column `diagnosis` is.
    case named

    /// It is a folder per class, which remains a candidate even beside one that is called a label.
    case classFolders

    case unnamed

    /// It is often something else, such as a view, and so is never taken without asking.
    case doubtful

    /// It is called something else, such as sex or a scanner. It is only offered if there is no other candidate.
    case unlikely
  }

  /// The fraction of cells without a meaning, such as `#REF!`, up to which a column is still proposed as a label.
  private static let maxDamagedFraction = 0.02

  private let listing: ImageListing
  private let layout: DatasetLayout

  init(_ listing: ImageListing) {
    self.listing = listing
    layout = listing.layout
  }

  /// Lists the images of a layout without reading any labels.
  package init(_ layout: DatasetLayout) throws {
    var unlabeled = layout
    unlabeled.table?.ignoredFields = [FieldName.label]
    listing = try ImageListing(unlabeled)
    self.layout = layout
  }

  /// The placeholders whose values can be classes.
  package var inPaths: [Candidate] {
    // What looks like two views of a patient can be two classes, such as before and after a treatment.
    layout.pathFields.filter { !FieldName.attributes.contains($0) || $0 == FieldName.view }.compactMap { field in
      let isFolder = layout.patterns.contains { $0.hasFolder(endingWith: field) }
      let values = listing.values(of: field)
      guard values.canBeClassLabels(patients: patients, allowsManyNumericClasses: isFolder, allowsRareValues: true)
      else { return nil }
      var labeled = layout.renaming(field, to: FieldName.label)
      // If possible, masks keep the old name. They are then not joined on the label, and still match a relabeled image.
      if layout.imageFields.contains(field), canPairMasks(without: field) { labeled.masks = layout.masks }
      // Folders that were not recognized as classes may be separate datasets that were merged.
      let isDoubtful = field == FieldName.view || isFolder
      return Candidate(name: "{\(field)}: \(values)", layout: labeled, kind: isDoubtful ? .doubtful : .unnamed)
    }
  }

  /// The readings of the table: a column of classes, a column of lists, or a column per label.
  package var inTable: [Candidate] {
    guard let table = listing.table else { return [] }
    // A study file cannot say that a column `label` is something else.
    if let index = TableColumns.index(of: FieldName.label, among: table.csv.columns) {
      return candidates(index, of: table)
    }
    var decoded = table.csv
    decoded.mergeOneHotColumns(mapping: layout.table?.columns ?? [:])
    guard decoded.columns == table.csv.columns else {
      return [Candidate(name: "a column per class", layout: layout, kind: .named)]
    }
    let policy = policyOfColumns(in: table)
    let single = table.unusedColumns.filter { policy?.names.contains(table.csv.columns[$0]) != true }
      .flatMap { candidates($0, of: table) }
    let named = single.filter { $0.kind == .named }
    // Beside a column that is called a label, the others are metadata. But a `diagnosis` may sum up several labels.
    guard let policy, named.isEmpty || policy.names.count > 1 else { return named.isEmpty ? single : named }
    var labeled = layout
    labeled.labelRule = .several(policy)
    let name = "the column\(policy.names.count > 1 ? "s" : "") \(policy.names.map(quoted).shortList(maxCount: 5))"
    let several = Candidate(name: name, layout: labeled, kind: named.isEmpty ? .unnamed : .named)
    return [several] + (named.isEmpty ? single : named)
  }

  private var patients: [String?] { listing.values(of: FieldName.patient).values }

  /// Returns the cells of each image in a column.
  private func cells(_ index: Int) -> [[String]] {
    listing.records.map { $0.rows.map { trimmed($0.cells[index]) }.uniqued() }
  }

  /// Returns whether a column has a name such as `diagnosis`. Beside `x`, the name `y` is that of a coordinate.
  private func isCalledLabel(_ name: String, in table: MetadataTable) -> Bool {
    let isCoordinate = name.lowercased() == "y" && TableColumns.index(of: "x", among: table.csv.columns) != nil
    return TableColumns.isAlias(name, for: FieldName.label) && !isCoordinate
  }

  /// Returns the readings of a column as classes, and as lists of labels.
  private func candidates(_ index: Int, of table: MetadataTable) -> [Candidate] {
    let name = table.csv.columns[index]
    let cells = cells(index)
    let values = FieldValues(values: cells.map(\.first))
    let kind: Kind = isCalledLabel(name, in: table) ? .named : ColumnMeaning.namesMetadata(name) ? .unlikely : .unnamed
    let areSplits = ColumnMeaning.namesSplits(name) || cells.joined().allSatisfy { DatasetSplit(name: $0) != nil }
    guard !areSplits else { return [] }
    var labeled = layout
    labeled.table?.columns[FieldName.label] = name
    var all: [Candidate] = []
    if (kind == .named && (values.counts.count > 1 || name.lowercased() == FieldName.label))
      || values.canBeClassLabels(patients: patients, allowsManyNumericClasses: table.unusedColumns == [index])
    {
      all.append(Candidate(name: "column \(quoted(name)): \(values)", layout: labeled, kind: kind))
    }
    var policy = LabelPolicy()
    let separators = LabelList.possibleSeparators(in: Set(cells.joined()))
    if !separators.isEmpty { policy.separators = separators }
    let lists = Set(cells).filter { $0.flatMap { LabelList.items(of: $0, separators: separators) }.count > 1 }
    // A few images with two labels are more likely mistakes, which reading the column as classes reports.
    guard 20 * cells.count(where: lists.contains) >= cells.count else { return all }
    labeled.labelRule = .several(policy)
    return all + [Candidate(name: "lists of labels in the column \(quoted(name))", layout: labeled, kind: kind)]
  }

  /// Returns the policy that names the columns which say yes or no, and states what each of their values means; `nil`
  /// if none has enough images.
  private func policyOfColumns(in table: MetadataTable) -> LabelPolicy? {
    var policy = LabelPolicy()
    var largest = 0
    for index in table.unusedColumns {
      let name = table.csv.columns[index]
      guard MultiLabel.isFinding(column: name), !TableColumns.isAlias(name, for: FieldName.label) else { continue }
      let counts = Dictionary(table.csv.rows.map { ($0.cells[index], 1) }, uniquingKeysWith: +)
      let damaged = counts.filter { LabelPolicy().value(of: $0.key) == nil }.values.reduce(0, +)
      let positives = Set(counts.keys.filter { policy.value(of: $0) == .positive }.map(trimmed))
      guard !positives.isEmpty, Double(damaged) <= Self.maxDamagedFraction * Double(table.csv.rows.count) else {
        continue
      }
      policy.names.append(name)
      for cell in counts.keys { policy.values[LabelPolicy.key(of: cell)] = policy.value(of: cell) ?? .missing }
      let count = cells(index).count { !positives.isDisjoint(with: $0) }
      largest = max(largest, min(count, listing.records.count - count))
    }
    // CelebA has only 1 and -1. Without another value for no, that is the only reading with two classes.
    if !policy.values.values.contains(.negative), policy.values["-1"] != nil { policy.values["-1"] = .negative }
    // A single column that has just these two values is a column of classes.
    let areClasses =
      policy.names.count == 1 && policy.values.count == 2 && policy.values[""] == nil && table.unusedColumns.count == 1
    // Beside an explicit no, a blank may also mean unknown. Reading warns of that until the user has decided.
    if policy.values.contains(where: { $0 != "" && $1 == .negative }) { policy.values[""] = nil }
    return largest >= MultiLabel.minPatientCount && !areClasses ? policy : nil
  }

  /// Whether the other placeholders that images and masks share have a unique combination of values for each image.
  private func canPairMasks(without field: String) -> Bool {
    let others = layout.sharedMaskFields.filter { $0 != field }
    let keys = listing.records.map { record in others.map { record.values[$0].map(TextNormalization.normalizedID) } }
    return Set(keys).count == keys.count
  }

  /// Returns an error that lists the candidates, each with the lines of a study file that select it.
  func error() -> DatasetError {
    let candidates = inPaths + inTable
    let key = layout.pathFields.first { $0 != FieldName.split } ?? FieldName.id
    let advice =
      candidates.isEmpty
      ? """
      No field looks like a label. Name a part of the path `{label}`, or add a CSV file that has the classes, \
      with `table: FILE` and `columns: {\(key): COLUMN, label: COLUMN}`.
      """
      : "Each of these could be the class. To choose one, add the lines below it to `data` in the study file:"
    var details = listing.summaryLines + [advice]
    for candidate in candidates {
      details.append("  \(candidate.name)")
      details += candidate.layout.summaryLines.filter { !layout.summaryLines.contains($0) }.map { "      \($0)" }
    }
    if layout.masks != nil {
      details.append(
        """
        If the class is whether a mask marks anything, set `label_from_mask: presence`; if it is the value of the \
        mask, set `label_from_mask: value`.
        """)
    }
    return DatasetError(layout.root, "the class is not clear: no field is `label`", hasNoLabels: true)
      .adding(details: details + (layout.table == nil ? UnreadableTables.hints(in: layout.root) : []))
  }
}
