import Images

/// Infers the roles of path fields, such as `patient`, from their values and the words before them.
struct FieldRoles {
  /// The minimum number of distinct patients. A field with fewer values is more likely a class, a view or a site.
  private static let minPatients = 5

  private static let maxViews = 8

  private let fields: [PathTemplate.Field]
  private let hasVolumes: Bool
  private let hasMasks: Bool

  /// The names of the fields whose role is clear, by their index.
  private(set) var names: [Int: String] = [:]

  /// The indices of the other fields that can be the class.
  private(set) var classCandidates: [Int] = []

  /// - Parameter known: the names that a table has determined.
  init(_ fields: [PathTemplate.Field], known: [Int: String], hasVolumes: Bool, hasMasks: Bool) {
    self.fields = fields
    self.hasVolumes = hasVolumes
    self.hasMasks = hasMasks
    names = known
    assign("split", to: fields.indices.filter(isSplit))
    assign("site", to: fields.indices.filter { PatientWords.sites.contains(word(before: $0)) })
    assign("patient", to: fields.indices.filter(isPatient))
    if let patientField { assign("view", to: fields.indices.filter { isView($0, of: patientField) }) }
    assign("slice", to: fields.indices.filter(isSlice))
    classCandidates = fields.indices.filter { names[$0] == nil && canBeClass($0) }
  }

  /// The patient of each path; `nil` if no field is the patient.
  var patients: [String]? { patientField.map { fields[$0].values } }

  /// Whether the patients are folders, or several levels of folders can be the class.
  var hasAmbiguousFolders: Bool {
    patientField.map { fields[$0].isInFolder } == true || classCandidates.count { fields[$0].isInFolder } > 1
  }

  /// The outermost folder field that can be the class, provided that the other such fields only subdivide it.
  var classFolder: Int? {
    let folders = classCandidates.filter { fields[$0].isInFolder }
    guard let outer = folders.first, folders.allSatisfy({ determines($0, outer) }) else { return nil }
    let values = Set(fields[outer].values)
    // A folder such as `images` next to `test_images` is named after a type of files, not a class.
    if values.contains(where: { ImagePath.imageFolders.contains($0.lowercased()) }) { return nil }
    // Names such as `group00041` are serial numbers, unlike `grade2`, or `n01443537` in ImageNet.
    if values.allSatisfy({ $0.wholeMatch(of: /[A-Za-z]{2,}[ _-]?[0-9]{4,}/) != nil }) { return nil }
    // Folders that each have their own splits and masks are as likely source datasets as classes.
    let containsSplits = names.contains { $0.value == "split" && $0.key > outer }
    return hasMasks && containsSplits ? nil : outer
  }

  private var patientField: Int? { names.first { $0.value == "patient" }?.key }

  /// Gives a role to the first of the candidates that has none, unless a field has that role already.
  private mutating func assign(_ role: String, to candidates: [Int]) {
    if !names.values.contains(role), let index = candidates.first(where: { names[$0] == nil }) { names[index] = role }
  }

  /// Returns the last word before the first number of a field, such as `case` for `case_07` and `Case07`.
  private func word(before index: Int) -> String {
    let starts = Set(fields[index].values.map { $0.prefix { !$0.isNumber }.lowercased() })
    let text = fields[index].prefix + (starts.count == 1 ? starts.joined() : "")
    return String(text.split { !$0.isLetter }.last ?? "")
  }

  /// Whether the value of the first field determines that of the second.
  private func determines(_ first: Int, _ second: Int) -> Bool {
    pairCount(first, second) == Set(fields[first].values).count
  }

  private func pairCount(_ first: Int, _ second: Int) -> Int {
    Set(zip(fields[first].values, fields[second].values).map { [$0, $1] }).count
  }

  private func canBeClass(_ index: Int) -> Bool {
    FieldValues(values: fields[index].values).canBeClass(
      patients: patients, allowsManyNumbers: fields[index].isInFolder, allowsOutliers: !fields[index].isInFolder)
  }

  private func isSplit(_ index: Int) -> Bool {
    let splits = Set(fields[index].values).map(DatasetSplit.init(name:))
    return !splits.contains(nil) && splits.contains(.training)
  }

  private func isPatient(_ index: Int) -> Bool {
    let values = Set(fields[index].values)
    let pathCount = fields[index].values.count
    // Numbers that restart in each class, site or split belong to different patients.
    guard values.count >= Self.minPatients, (0..<index).allSatisfy({ determines(index, $0) }) else { return false }
    // A value that is unique per file groups nothing, and may recur in another folder of new files.
    guard fields[index].isInFolder || values.count < pathCount else { return false }
    if PatientWords.persons.contains(word(before: index)) { return true }
    // Names without numbers are patients only if each has exactly one volume.
    guard values.allSatisfy({ $0.contains(where: \.isNumber) }) else { return hasVolumes && values.count == pathCount }
    guard fields[index].isInFolder else {
      // A number in a file name is a patient if a slice or a view follows it.
      let later = fields.indices[(index + 1)...]
      return later.contains { PatientWords.slices.contains(word(before: $0)) || isView($0, of: index) }
    }
    // Classes can have numbers, too, as in ImageNet. But they have many images, and rarely masks.
    let hasSeveralNumbers = values.allSatisfy { $0.split { !$0.isNumber }.count > 1 }
    let hasManyValues = values.count > FieldValues.maxNumberedClasses
    let hasFewImagesPerValue = pathCount < SplitFractions.minFolds * values.count
    return hasFewImagesPerValue || (hasManyValues && (hasMasks || hasVolumes || hasSeveralNumbers))
  }

  /// Whether a field has a few non-numeric values, and at least 90 % of their combinations with patients occur.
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
    let areNumbers = fields[index].values.allSatisfy { UInt($0) != nil }
    guard areNumbers, !hasVolumes, !fields[index].isInFolder else { return false }
    if PatientWords.slices.contains(word(before: index)) { return true }
    guard let patient = patientField else { return false }
    return pairCount(patient, index) > 2 * Set(fields[patient].values).count
  }
}
