import Images

/// Tells what the fields of paths mean, by their values and the words before them.
struct FieldNames {
  /// The smallest number of values that a field of patients has. With fewer values, a field is rather a class, a view
  /// or a site.
  private static let minPatients = 5

  private static let maxViews = 8

  private let fields: [PathTemplate.Field]
  private let hasVolumes: Bool
  private let hasMasks: Bool

  /// The names of the fields whose meaning is clear, by their index.
  private(set) var names: [Int: String] = [:]

  /// The indices of the other fields that can be the class.
  private(set) var classCandidates: [Int] = []

  /// - Parameter known: the names that a table has determined.
  init(_ fields: [PathTemplate.Field], known: [Int: String], hasVolumes: Bool, hasMasks: Bool) {
    self.fields = fields
    self.hasVolumes = hasVolumes
    self.hasMasks = hasMasks
    names = known
    name("split") { $0.isSplit($1) }
    name("site") { $0.isSite($1) }
    name("patient") { $0.isPatient($1) }
    name("view") { $0.isView($1) }
    name("slice") { $0.isSlice($1) }
    classCandidates = fields.indices.filter { names[$0] == nil && canBeClass($0) }
  }

  /// The patient for each path; `nil` if it is unknown.
  var patients: [String?] {
    patientField.map { fields[$0].values } ?? (fields.first?.values ?? []).map { _ in nil }
  }

  /// The only folder that can be the class, apart from those that divide it further.
  var classFolder: Int? {
    let folders = classCandidates.filter { fields[$0].isInFolder }
    guard let outer = folders.first, folders.allSatisfy({ determines($0, outer) }) else { return nil }
    // A folder `images` beside `test_images` says what its files are, not what they show.
    guard Set(fields[outer].values.map { $0.lowercased() }).isDisjoint(with: ImagePath.imageFolders) else { return nil }
    // Names such as `group00041` are serial numbers, unlike `grade2`, or `n01443537` in ImageNet.
    guard !Set(fields[outer].values).allSatisfy({ $0.wholeMatch(of: /[A-Za-z]{2,}[ _-]?[0-9]{4,}/) != nil }) else {
      return nil
    }
    // Folders that each have their own splits and masks are as often collections from several sources as classes.
    let containsSplits = names.contains { $0.value == "split" && $0.key > outer }
    return hasMasks && containsSplits ? nil : outer
  }

  private var patientField: Int? { names.first { $0.value == "patient" }?.key }

  /// Gives a name to the first field without one that meets a condition.
  private mutating func name(_ name: String, where condition: (FieldNames, Int) -> Bool) {
    guard !names.values.contains(name) else { return }
    if let index = fields.indices.first(where: { names[$0] == nil && condition(self, $0) }) { names[index] = name }
  }

  /// The last word before the first number of a field, such as `case` for `case_07` and `Case07`.
  private func word(before index: Int) -> String {
    let starts = Set(fields[index].values.map { $0.prefix { !$0.isNumber }.lowercased() })
    let text = fields[index].prefix + (starts.count == 1 ? starts.joined() : "")
    return String(text.split { !$0.isLetter }.last ?? "")
  }

  /// Whether paths that agree in one field also agree in another one.
  private func determines(_ first: Int, _ second: Int) -> Bool {
    pairCount(first, second) == Set(fields[first].values).count
  }

  private func pairCount(_ first: Int, _ second: Int) -> Int {
    Set(zip(fields[first].values, fields[second].values).map { [$0, $1] }).count
  }

  private func canBeClass(_ index: Int) -> Bool {
    FieldValues(values: fields[index].values).canBeClass(
      patients: patients, allowsManyNumbers: fields[index].isInFolder, allowsStrays: !fields[index].isInFolder)
  }

  private func isSplit(_ index: Int) -> Bool {
    let splits = Set(fields[index].values).map(DatasetSplit.init(name:))
    return !splits.contains(nil) && splits.contains(.training)
  }

  private func isSite(_ index: Int) -> Bool {
    PatientWords.sites.contains(word(before: index))
  }

  private func isPatient(_ index: Int) -> Bool {
    let values = Set(fields[index].values)
    let pathCount = fields[index].values.count
    // Numbers that restart in each class, site or split belong to different patients.
    guard values.count >= Self.minPatients, (0..<index).allSatisfy({ determines(index, $0) }) else { return false }
    // A name that only one file has says nothing about patients, and may recur in another folder of new files.
    guard fields[index].isInFolder || values.count < pathCount else { return false }
    if PatientWords.people.contains(word(before: index)) { return true }
    guard values.allSatisfy({ $0.contains(where: \.isNumber) }) else { return hasVolumes && values.count == pathCount }
    guard fields[index].isInFolder else {
      let later = fields.indices[(index + 1)...]
      return later.contains { PatientWords.slices.contains(word(before: $0)) || isView($0, of: index) }
    }
    // Classes can have numbers, too, as in ImageNet. But they have many images, and rarely masks.
    let hasSeveralNumbers = values.allSatisfy { $0.split { !$0.isNumber }.count > 1 }
    let isCrowded = values.count > 10 && (hasMasks || hasVolumes || hasSeveralNumbers)
    return isCrowded || pathCount < SplitFractions.minFolds * values.count
  }

  private func isView(_ index: Int) -> Bool {
    patientField.map { isView(index, of: $0) } ?? false
  }

  /// Whether a field has a few words, of which nearly every patient has each.
  private func isView(_ index: Int, of patient: Int) -> Bool {
    let values = Set(fields[index].values)
    let pairs = pairCount(patient, index)
    guard (2...Self.maxViews).contains(values.count), values.allSatisfy({ $0.contains(where: \.isLetter) }),
      10 * pairs >= 9 * values.count * Set(fields[patient].values).count
    else { return false }
    // A folder with many images of a patient is more likely a class folder than a view folder.
    return !fields[index].isInFolder || pairs == fields[index].values.count
  }

  private func isSlice(_ index: Int) -> Bool {
    guard !hasVolumes, !fields[index].isInFolder, fields[index].values.allSatisfy({ UInt($0) != nil }) else {
      return false
    }
    if PatientWords.slices.contains(word(before: index)) { return true }
    guard let patient = patientField else { return false }
    return pairCount(patient, index) > 2 * Set(fields[patient].values).count
  }
}
