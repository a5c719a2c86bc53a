import DatasetSources
import Documents
import Images

/// Methods that complete a reading whose labels are known. Each returns all variants of the reading that fit the files,
/// or `[self]` if none does.
extension DatasetReading {
  /// Returns one variant of the reading per source of annotations, or `[self]` if the images already have masks.
  func withAnnotations(from sources: () -> [String]) -> [DatasetReading] {
    guard !manifest.entries.hasMasks else { return [self] }
    return orSelf(
      sources().map { path in
        changing(to: "the annotations in \(quoted(String(path.trimmingPrefix(layout.root + "/"))))") { settings, _ in
          settings.annotations = path
        }
      })
  }

  /// Returns one variant of the reading per column whose values are split names. If there is no such column, returns
  /// one variant per column of folds.
  func withSplits() -> [DatasetReading] {
    guard manifest.randomSplits == DatasetSplit.allCases else { return [self] }
    let columns = manifest.otherColumns
    let splits = columns.filter { DatasetSplit.areNames($0.values.map { $0 ?? "" }) }
    guard splits.isEmpty else {
      return orSelf(
        splits.map(\.name).map { name in
          changing(to: "the split in column \(quoted(name))") { $1.table?.columns["split"] = name }
        })
    }
    let folds = manifest.columnNames.others.filter { ColumnMeaning.namesFolds($0) && self.folds(in: $0) != nil }
    return orSelf(
      folds.map { name in
        changing(to: "the folds in column \(quoted(name))") { settings, _ in settings.folds = .column(name) }
      })
  }

  /// Returns the fold of each image; `nil` unless a column defines valid ones.
  private func folds(in column: String) -> [Int]? {
    let entries = manifest.entries
    return try? ColumnFolds(
      column, of: entries, classes: entries.map(\.label), names: manifest.columnNames, location: ""
    ).indices
  }

  /// The fold of each image, or `nil` unless a column of the dataset defines the folds.
  var folds: [Int]? { if case .column(let name) = settings.folds { folds(in: name) } else { nil } }

  /// Returns one variant of the reading per column or path field that may identify the patient. A candidate is not
  /// proposed if its patients cannot each be kept in one split; preparing the dataset warns about such candidates.
  func withPatients() -> [DatasetReading] {
    guard manifest.columnNames.patient.map(ColumnMeaning.namesPatient) != true else { return [self] }
    let known = manifest.patients
    let columns = Identifier.outermost(
      among: manifest.otherColumns, patients: nil, classes: manifest.entries.map(\.label), isUsable: canKeepTogether
    )
    .filter { column in
      ColumnMeaning.namesPatient(column.name) || known.map { column.contains($0) && column.count < $0.count } ?? true
    }
    let ofColumns = columns.filter(canKeepTogether).map(withPatients)
    if columns.map(\.name).contains(where: ColumnMeaning.namesPatient) { return orSelf(ofColumns) }
    // A column that is constant for each of the known patients may also be a measurement.
    let areIdentifiers = columns.map(\.name).allSatisfy(ColumnMeaning.namesIdentifier)
    guard known == nil else { return orSelf((areIdentifiers ? [] : [self]) + ofColumns) }
    let fields = PatientFinder.proposals(in: manifest.entries).filter { field in
      field.unmatchedCount == 0 && field.evidence > .similarKinds && canKeepTogether(field.identifier)
        && !columns.contains { $0.contains(field.identifier) && canKeepTogether($0) }
    }
    // Without a table, only the outermost field is proposed. It forms the largest groups, so it is the safest against
    // leakage between splits.
    let ofPaths = (layout.table == nil ? fields.prefix(1) : fields[...]).map { field in
      changing(to: "the patient in the paths: \(field.description)") { settings, _ in
        settings.patients = .patterns(field.patterns)
      }
    }
    let without =
      ofColumns.count > 1 ? changing(to: "no patients") { settings, _ in settings.patients = .eachFile } : nil
    return orSelf(ofColumns + ofPaths + [without])
  }

  private func withPatients(in column: Identifier) -> DatasetReading? {
    changing(to: "the patient in column \(quoted(column.name))") { _, layout in
      layout = layout.renaming("patient", to: "case_id")
      if layout.imageFields.contains(column.name) {
        layout = layout.renaming(column.name, to: "patient")
      } else {
        layout.table?.columns["patient"] = column.name
      }
    }
  }

  private func canKeepTogether(_ patients: Identifier) -> Bool {
    patients.dividedCount(folds ?? manifest.entries.map { $0.split?.index ?? -1 }) == 0
      && hasEnough(patients: zip(patients.values, manifest.entries).map { $0 ?? $1.name })
  }

  private func orSelf(_ readings: [DatasetReading?]) -> [DatasetReading] {
    readings.allSatisfy { $0 == nil } ? [self] : readings.compactMap(\.self)
  }
}
