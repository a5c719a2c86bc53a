import Documents

/// A column or a DICOM attribute whose values repeat like those of patients, so that their images belong in one split.
package struct Identifier {
  /// The fewest values that can be patients. Fewer, such as `part1` and `part2`, usually mean something else.
  package static let minCount = 5

  /// The name of the column.
  package let name: String

  /// The column of the table, if `name` is a phrase for messages; otherwise `nil`.
  package let column: String?

  /// The value of each image; `nil` if it is missing.
  package let values: [String?]

  package init(name: String, column: String? = nil, cells: [String]) {
    let normalized = Dictionary(uniqueKeysWithValues: Set(cells).map { ($0, TextNormalization.normalizedPatient($0)) })
    self.name = name
    self.column = column
    values = cells.map { normalized[$0] ?? nil }
  }

  /// Returns the columns that may identify patients. Of nested ones, such as a patient and their studies, only the
  /// outer one is returned.
  ///
  /// Any column qualifies by its values, unless its name says that it is something else, such as a weight or a scanner.
  /// If the patients are known, a further column only qualifies by a name such as `family_id` or `donor`.
  /// - Parameters:
  ///   - patients: the patients that the study file states; `nil` for none.
  ///   - classes: the class of each image. A column with one or two values per class is a label.
  ///   - isUsable: whether a study can keep the images of each value together. If not, inner columns are returned too.
  package static func outermost(
    among columns: [Identifier], patients: Identifier?, classes: [String],
    isUsable: (Identifier) -> Bool = { _ in true }
  ) -> [Identifier] {
    let labels = Identifier(name: "", cells: classes)
    let named = columns.first { ColumnMeaning.namesPatient($0.name) && $0.count > 1 }
    let candidates = columns.filter { column in
      guard column.name != named?.name else { return false }
      // A few values may be anything, unless the name says what they are.
      let isSubject = ColumnMeaning.namesSubject(column.name) && column.count >= minCount && column.repeats
      if let known = patients ?? named {
        // A few values of `biopsy` or `study` that several patients share are kinds of biopsies, or clinical trials.
        let isIdentifier = (isSubject || ColumnMeaning.namesIdentifier(column.name)) && column.repeatsLikePatients
        return (isIdentifier || (isSubject && ColumnMeaning.namesIndividual(column.name))) && column.contains(known)
      }
      if isSubject { return true }
      let isLabel = column.count <= 2 * labels.count && labels.contains(column)
      let areNumbers = column.values.allSatisfy { $0?.trimmingPrefix("-").first?.isNumber ?? true }
      return ColumnMeaning.mayIdentify(column.name, areNumbers: areNumbers) && column.repeatsLikePatients && !isLabel
    }
    let all = [patients, named].compactMap(\.self) + candidates
    return all.indices.dropFirst(patients == nil ? 0 : 1).filter { inner in
      // Of columns that group the images in the same way, the first one stays.
      !all.indices.contains {
        $0 != inner && all[$0].contains(all[inner]) && ($0 < inner || !all[inner].contains(all[$0]))
          && isUsable(all[$0])
      }
    }.map { all[$0] }
  }

  /// The number of distinct values.
  package var count: Int { Set(values.compactMap(\.self)).count }

  /// Whether some images share a value.
  package var repeats: Bool { count < values.count { $0 != nil } }

  /// Whether some values repeat, the four most frequent ones have at most half of the images, and they are neither
  /// fractions nor dates.
  package var repeatsLikePatients: Bool {
    let known = values.compactMap(\.self)
    let sizes = Dictionary(grouping: known, by: \.self).values.map(\.count).sorted(by: >)
    let quantity = /-?\d*[.,]\d+|\d{4}-\d\d-\d\d(?:[ t]\d\d:.*)?|\d\d?[.\/]\d\d?[.\/]\d{2,4}/
    let sample = known.evenlySpacedSample(of: 50)
    return repeats && 2 * sizes.prefix(4).reduce(0, +) <= known.count
      && 4 * sample.count { $0.wholeMatch(of: quantity) != nil } < sample.count
  }

  /// Returns whether each class has enough values for three splits.
  /// - Parameter classes: the class of each image.
  package func canBeSplit(classes: [some Hashable]) -> Bool {
    Dictionary(grouping: values.indices) { classes[$0] }.values.allSatisfy { images in
      Set(images.map { values[$0] ?? "\0\($0)" }).count >= SplitFractions.minFolds
    }
  }

  /// Returns whether images that share a value of another identifier also share one of this.
  package func contains(_ inner: Identifier) -> Bool {
    inner.dividedCount(values.enumerated().map { $1 ?? "\0\($0)" }) == 0
  }

  /// Returns the number of values whose images are in several parts, such as splits.
  /// - Parameter parts: the part of each image.
  package func dividedCount(_ parts: [some Hashable]) -> Int {
    Dictionary(grouping: zip(values, parts), by: \.0).count { $0 != nil && Set($1.map(\.1)).count > 1 }
  }
}

extension DatasetManifest {
  /// The patients that the entries have; `nil` if they have none.
  package var patients: Identifier? {
    let patients = Identifier(name: FieldName.patient, cells: entries.map { $0.patient.name ?? "" })
    return patients.count > 0 ? patients : nil
  }

  /// The columns of the table that have no meaning to heatsweep, with a value per entry.
  package var otherColumns: [Identifier] {
    columnNames.others.enumerated().filter { !(columnNames.placeholders + labelColumns).contains($1) }.map {
      index, name in
      Identifier(name: name, cells: entries.map { $0.cells.dropFirst(index).first ?? "" })
    }
  }
}
