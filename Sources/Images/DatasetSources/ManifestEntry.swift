import Documents
import Images

/// An image of a dataset, or a volume whose slices are images.
package struct ManifestEntry {
  package var pixels: PixelSource
  package var mask: MaskSource?

  /// The index of the slice to read from a volume; `nil` to select slices by `DatasetSettings.slices`.
  package var slice: Int?

  /// The position of the file among the slices of a volume, which counts only if the file has a single image; `nil`
  /// unless the dataset states one.
  package var position: SlicePosition?

  package var label: String

  /// The labels of a multi-label dataset, from which `label` is derived for each experiment.
  package var labels = ImageLabels()

  /// The patient in the image. All images of a patient are in the same split.
  package var patient: Patient

  /// The names that several sources give the patient of this image, of which `patient` keeps at most one.
  package var patientAliases: [String] = []

  /// The split of the image; `nil` to assign it randomly.
  package var split: DatasetSplit?

  /// The fold that `SplitFiles` give the image, from 0; `nil` to assign it randomly.
  package var fold: Int?

  /// The subgroup for metrics such as worst-group accuracy; `nil` if the dataset defines none.
  package var group: String?

  /// The imaging view (such as CC or MLO in mammography) or the cardiac phase; `nil` if it is unknown.
  package var view: String?

  /// The hospital or other source of the image; `nil` if it is unknown.
  package var site: String?

  /// The untrimmed values of the additional columns in `ColumnNames.others`; empty if the image has none.
  package var cells: [String] = []

  /// The raw text in the label column; `nil` if it is not from a table.
  var rawLabel: String?

  /// The file, line or entry that lists the image, for errors.
  package var location: String

  /// The name in reports: the path of the file or DICOM folder, or an array entry such as `images[5]`.
  package var name: String

  /// The path of the file, or of the first file of a series, relative to the root of the dataset.
  package var path: String

  /// The indices of the rows that list the image: in `DatasetManifest.rowNames` or, in an `ImageList`, in its
  /// `inputNames`. Empty if the image comes from no such table.
  package var inputRows: [Int] = []

  /// The class or the labels of the image, as far as they are known.
  package var classes: [String] { label.isEmpty ? labels.present : [label] }
}

extension [ManifestEntry] {
  package var hasMasks: Bool { contains { $0.mask != nil } }

  /// Sets a property of the entries that meet a condition.
  package mutating func set<Value>(
    _ property: WritableKeyPath<Element, Value>, to value: Value, where condition: (Element) -> Bool = { _ in true }
  ) {
    for index in indices where condition(self[index]) {
      self[index][keyPath: property] = value
    }
  }

  /// Sets a property of the entries whose names have a value.
  package mutating func set<Value>(_ property: WritableKeyPath<Element, Value>, byName values: [String: Value]) {
    for index in indices {
      if let value = values[self[index].name] { self[index][keyPath: property] = value }
    }
  }

  /// Joins the patients whom any source calls one, directly or through other images. Each gets the least name of the
  /// first source that has any.
  /// - Parameter sources: for each source, the name that it gives each entry, or `nil`.
  mutating func joinPatients(namedBy sources: [[String?]]) {
    let keys = sources.map { $0.map { $0.flatMap(TextNormalization.normalizedPatient) } }
    let groups = connectedComponents(count: count, pairs: keys.flatMap { pairsOfEqual($0) })
    var names: [Int: (source: Int, name: String)] = [:]
    for (source, values) in sources.enumerated() {
      for case (let index, let name?) in values.enumerated() where keys[source][index] != nil {
        self[index].patientAliases.append(name)
        if names[groups[index]].map({ (source, name) < $0 }) ?? true { names[groups[index]] = (source, name) }
      }
    }
    for index in indices {
      if let name = names[groups[index]]?.name { self[index].patient = .named(name) }
    }
  }

  /// Merges patients whose names differ only in case or zero padding, and clears names that stand for missing values.
  /// - Returns: a note for the user if any names were merged.
  package mutating func mergePatients() -> [ManifestNote] {
    var canonicalNames: [String: String] = [:]
    var renamed: [(name: String, canonical: String)] = []
    for index in indices {
      guard case .named(let name) = self[index].patient else { continue }
      guard let key = TextNormalization.normalizedPatient(name) else {
        self[index].patient = .unknown(file: self[index].name)
        continue
      }
      let canonical = canonicalNames[key] ?? name
      canonicalNames[key] = canonical
      self[index].patient = .named(canonical)
      if canonical != name { renamed.append((name, canonical)) }
    }
    guard let example = renamed.first else { return [] }
    let count = Set(renamed.map(\.canonical)).count
    let names = "\(quoted(example.canonical)) and \(quoted(example.name))"
    let end = """
      are treated as one patient. This affects \(count.counted("patient")). If they are different people, give them \
      names that differ in more than letter case or leading zeros.
      """
    let text = DatasetMessage("Names such as \(names) \(end)", withoutNames: "Similar names \(end)")
    return [ManifestNote(text, kind: .mergedPatients)]
  }
}
