import Documents
import Images

/// Heuristics that detect folders which would be mistaken for classes, such as folders of patients or of masks.
extension DatasetSettings {
  /// - Throws: `DatasetError` if the folders of the classes seem to be something else.
  package func checkClassFolders(_ manifest: DatasetManifest) throws {
    guard let layout = source.layout, layout.hasClassFolders else { return }
    let entries = manifest.entries.filter {
      counterexampleFolder == nil || $0.group != CounterexampleGroup.counterexamples.name
    }
    let names = Set(entries.map(\.label))
    guard names.count > 1 else {
      let advice = entries.hasMasks ? " (if the masks are a class, list all classes in `classes`)" : ""
      throw layout.classFolderError(found: names.first.map { "only \(quoted($0))\(advice)" } ?? "no images")
    }
    if let problem = Self.problem(withClassFolders: names, of: entries) {
      let advice = "Describe the paths in `images` or, if these folders are the classes, list them in `classes`"
      throw DatasetError(layout.root, "\(problem). \(advice)", lacksClasses: true)
    }
    // A series is named after its folder, so this finds the class folders that directly contain one DICOM series.
    let series = entries.filter { $0.pixels.isVolume && $0.name.split(separator: "/").last == $0.label[...] }
    guard let name = series.map(\.name).min() else { return }
    // If every folder is a series, the folders may be patients, and a table may have the labels.
    let areAllFoldersSeries = series.count == names.count
    throw DatasetError(
      layout.root,
      """
      the folder \(quoted(name)) is a single DICOM series, not a class. A study needs several patients of each class: \
      pass the folder that contains all patients, or describe their paths in `images`
      """, lacksClasses: areAllFoldersSeries)
  }

  private static func problem(withClassFolders names: Set<String>, of entries: [ManifestEntry]) -> String? {
    // Names such as `D007` can also be classes, but not with fewer images than there are splits.
    let hasFewImages = entries.count < DatasetSplit.allCases.count * names.count
    let arePatientIDs = hasFewImages && names.allSatisfy(PathKeywords.isPatient)
    // Names such as `TCGA_4941_19960909` identify examinations. For volumes, a single number suffices.
    let minNumbers = entries.contains(where: \.pixels.isVolume) ? 1 : 2
    let numberCounts = names.map { name in name.split { !$0.isNumber }.count }
    let areExaminationIDs = names.count > FieldValues.maxNumericClasses && numberCounts.allSatisfy { $0 >= minNumbers }
    if arePatientIDs || areExaminationIDs || names.allSatisfy(PathKeywords.hasKeywordBeforeNumber) {
      return "the folders, such as \(quoted(names.min() ?? "")), seem to be patients or series, not classes"
    }
    let subfolders = Self.subfolders(of: entries)
    for name in names.sorted() {
      let isMaskFolder = name.lowercased().hasPrefix("mask") || ImagePath.annotationFolders.contains(name.lowercased())
      let containsClassFolders = !subfolders[name, default: []].subtracting([name]).isDisjoint(with: names)
      if ImagePath.imageFolders.contains(name.lowercased()) || (isMaskFolder && containsClassFolders) {
        return "the folder \(quoted(name)) is named after a file type, not a class"
      }
    }
    return nil
  }

  /// Returns a note if the folders of all classes contain the same folders, which may be the real classes.
  static func notes(onClassFoldersOf entries: [ManifestEntry]) -> [ManifestNote] {
    let subfolders = subfolders(of: entries)
    let names = Set(entries.map(\.label)).sorted()
    let shared = names.reduce(Set(subfolders.values.joined())) { $0.intersection(subfolders[$1] ?? []) }
    let common = shared.filter { DatasetSplit(name: $0) == nil }
    guard names.count > 1, common.count > 1 else { return [] }
    let outer = names.prefix(2).map(quoted).list("and")
    let inner = common.sorted().prefix(2).map(quoted).list("and")
    return ["The classes are the outer folders, such as \(outer), although they contain the same folders, \(inner)."]
  }

  /// Returns the names of the direct subfolders of each class folder.
  private static func subfolders(of entries: [ManifestEntry]) -> [String: Set<String>] {
    var subfolders: [String: Set<String>] = [:]
    for entry in entries {
      let folders = entry.name.split(separator: "/").dropLast().drop { $0 != entry.label }
      if let name = folders.dropFirst().first { subfolders[entry.label, default: []].insert(String(name)) }
    }
    return subfolders
  }
}
