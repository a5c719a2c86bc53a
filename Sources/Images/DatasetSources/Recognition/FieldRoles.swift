import Images

/// Infers the roles of the placeholders in a path template, such as `{patient}`, from their values and prefixes.
struct FieldRoles {
  private typealias Field = PathTemplate.Field

  /// The minimum number of distinct patients. A field with fewer values is more likely a class, a view or a site.
  private static let minPatients = 5

  private static let maxViews = 8

  /// The percentage of all combinations of a patient and a view that must occur.
  private static let minViewCoveragePercent = 90

  private let fields: [Field]
  private let hasVolumes: Bool
  private let hasMasks: Bool

  /// The index of the field that has each role, by `FieldName`.
  private var fieldIndexByRole: [String: Int]

  /// The indices of the fields without a role that can be the class.
  private(set) var classCandidates: [Int] = []

  /// Assigns each role to the first fitting field that has none yet, so that earlier roles take precedence.
  /// - Parameter known: the roles that a table has determined.
  init(_ fields: [PathTemplate.Field], known: [String: Int], hasVolumes: Bool, hasMasks: Bool) {
    self.fields = fields
    self.hasVolumes = hasVolumes
    self.hasMasks = hasMasks
    fieldIndexByRole = known
    assign(FieldName.split, to: unassigned.first { isSplit(fields[$0]) })
    assign(FieldName.site, to: unassigned.first { PathKeywords.sites.contains(fields[$0].precedingWord) })
    assign(FieldName.patient, to: unassigned.first { isPatient(at: $0) })
    if let patient { assign(FieldName.view, to: unassigned.first { isView(fields[$0], of: patient) }) }
    assign(FieldName.slice, to: unassigned.first { isSlice(fields[$0]) })
    classCandidates = unassigned.filter { canBeClassLabels(fields[$0]) }
  }

  var roleByFieldIndex: [Int: String] { Dictionary(uniqueKeysWithValues: fieldIndexByRole.map { ($1, $0) }) }

  var patient: PathTemplate.Field? { fieldIndexByRole[FieldName.patient].map { fields[$0] } }

  /// Whether folders could be mistaken for the classes: they are patients, or several levels could be the class.
  var hasAmbiguousFolders: Bool { patient?.isInFolder == true || classCandidates.count { fields[$0].isInFolder } > 1 }

  /// The index of the outermost folder field that can be the class, if all other such fields are nested in it.
  var classFolder: Int? {
    let folders = classCandidates.filter { fields[$0].isInFolder }
    guard let outer = folders.first, folders.allSatisfy({ fields[$0].determines(fields[outer]) }) else { return nil }
    let values = fields[outer].distinctValues
    // A folder such as `images` next to `test_images` is named after a type of files, not a class.
    if values.contains(where: { ImageMatchKey.imageFolders.contains($0.lowercased()) }) { return nil }
    // Names such as `group00041` are serial numbers, unlike `grade2`, or `n01443537` in ImageNet.
    if values.allSatisfy({ $0.wholeMatch(of: /[A-Za-z]{2,}[ _-]?[0-9]{4,}/) != nil }) { return nil }
    // Folders that each have their own splits and masks may be separate datasets that were merged.
    if hasMasks, let split = fieldIndexByRole[FieldName.split], split > outer { return nil }
    return outer
  }

  private var unassigned: [Int] { fields.indices.filter { !fieldIndexByRole.values.contains($0) } }

  private mutating func assign(_ role: String, to index: Int?) {
    if fieldIndexByRole[role] == nil { fieldIndexByRole[role] = index }
  }

  private func canBeClassLabels(_ field: Field) -> Bool {
    FieldValues(values: field.values).canBeClassLabels(
      patients: patient?.values, allowsManyNumericClasses: field.isInFolder, allowsRareValues: !field.isInFolder)
  }

  private func isSplit(_ field: Field) -> Bool {
    let splits = field.distinctValues.map(DatasetSplit.init(name:))
    return !splits.contains(nil) && splits.contains(.training)
  }

  private func isPatient(at index: Int) -> Bool {
    let field = fields[index]
    let values = field.distinctValues
    // Numbers that restart in each class, site or split belong to different patients.
    guard values.count >= Self.minPatients, fields[..<index].allSatisfy(field.determines) else { return false }
    let isUniquePerImage = values.count == field.values.count
    // A number that differs in every file name is a serial number.
    if isUniquePerImage, !field.isInFolder { return false }
    if PathKeywords.patients.contains(field.precedingWord) { return true }
    // Names without numbers are patients only if each has exactly one volume.
    guard values.allSatisfy({ $0.contains(where: \.isNumber) }) else { return hasVolumes && isUniquePerImage }
    if field.isInFolder { return arePatients(numberedFolders: values, imageCount: field.values.count) }
    // A number in a file name is a patient if a slice or a view follows it.
    return fields[(index + 1)...].contains { PathKeywords.slices.contains($0.precedingWord) || isView($0, of: field) }
  }

  /// Whether numbered folders are patients rather than classes, which can be numbered too, as `n01443537` in ImageNet.
  private func arePatients(numberedFolders names: Set<String>, imageCount: Int) -> Bool {
    if imageCount < FieldValues.minClassSize * names.count { return true }
    // Many folders are patients if they have masks or volumes, or names with several numbers, such as `TCGA-06-0137`.
    let hasSeveralNumbers = names.allSatisfy { $0.split { !$0.isNumber }.count > 1 }
    return names.count > FieldValues.maxNumericClasses && (hasMasks || hasVolumes || hasSeveralNumbers)
  }

  /// Whether a field is an imaging view, such as lateral: a few non-numeric values that nearly every patient has.
  private func isView(_ field: Field, of patient: Field) -> Bool {
    let values = field.distinctValues
    let combinations = field.combinationCount(with: patient)
    guard (2...Self.maxViews).contains(values.count), values.allSatisfy({ $0.contains(where: \.isLetter) }),
      100 * combinations >= Self.minViewCoveragePercent * values.count * patient.distinctValues.count
    else { return false }
    // A folder with many images of a patient is more likely a class folder than a view folder.
    return !field.isInFolder || combinations == field.values.count
  }

  /// Whether a number in the file name follows a word such as `slice`, or has more than two values per patient.
  private func isSlice(_ field: Field) -> Bool {
    guard field.values.allSatisfy({ UInt($0) != nil }), !hasVolumes, !field.isInFolder else { return false }
    if PathKeywords.slices.contains(field.precedingWord) { return true }
    guard let patient else { return false }
    return field.combinationCount(with: patient) > 2 * patient.distinctValues.count
  }
}
