import Documents
import Images

/// Heuristics that detect folders which would be mistaken for classes, such as folders of patients or of masks.
extension DatasetSettings {
  /// - Throws: `DatasetError` if the folders of the classes seem to be something else.
  package func checkClassFolders(_ manifest: DatasetManifest) throws {
    guard let layout = source.layout, layout.hasClassFolders else { return }
    // Counterexamples, the additional images without the shortcut, are in a separate folder with its own subfolders.
    let entries = manifest.entries.filter {
      counterexampleFolder == nil || $0.group != CounterexampleGroup.counterexamples.name
    }
    let names = Set(entries.map(\.label)).sorted()
    guard names.count > 1 else {
      let maskHint = entries.hasMasks ? " (if the masks are a class, list all classes in `classes`)" : ""
      throw layout.classFolderError(found: names.first.map { "only \(quoted($0))\(maskHint)" } ?? "no images")
    }
    let advice = "Describe the paths in `images` or, if these folders are the classes, list them in `classes`"
    if Self.arePatientFolders(names, of: entries) {
      let problem = "the folders, such as \(quoted(names[0])), seem to be patients or series, not classes"
      throw DatasetError(layout.root, "\(problem). \(advice)", hasNoLabels: true)
    }
    if let name = Self.firstImageOrMaskFolder(among: names, of: entries) {
      let problem = "the folder \(quoted(name)) holds images or masks, and is not a class"
      throw DatasetError(layout.root, "\(problem). \(advice)", hasNoLabels: true)
    }
    let seriesFolders = entries.filter(Self.isSeriesInClassFolder).map(\.name)
    if let name = seriesFolders.min() {
      let problem = """
        the folder \(quoted(name)) is a single DICOM series, not a class. A study needs several patients of each \
        class: pass the folder that contains all patients, or describe their paths in `images`
        """
      // If every folder is a series, the folders may be patients, and a table may have the labels.
      throw DatasetError(layout.root, problem, hasNoLabels: seriesFolders.count == names.count)
    }
  }

  /// Whether an entry is the only DICOM series directly in its class folder. Such a series is named after the folder.
  private static func isSeriesInClassFolder(_ entry: ManifestEntry) -> Bool {
    let lastComponent = entry.name.split(separator: "/").last.map(String.init)
    return entry.pixels.isVolume && lastComponent == entry.label
  }

  /// Whether the folders seem to be patients, videos or examinations.
  private static func arePatientFolders(_ names: [String], of entries: [ManifestEntry]) -> Bool {
    // `patient07` or `video_3`: the name says so.
    if names.allSatisfy(PathKeywords.isNumberedSubject) { return true }
    // `D007`: this may also be a class, but not with fewer images per folder than there are splits.
    let hasFewImages = entries.count < DatasetSplit.allCases.count * names.count
    if hasFewImages, names.allSatisfy(PathKeywords.isPatient) { return true }
    // `TCGA_4941_19960909`: there are more folders than is usual for numbered classes, and each has several numbers.
    // Classes of 2D images may have one number, as ImageNet's `n01443537`; those of volumes rarely do.
    guard names.count > FieldValues.maxNumericClasses else { return false }
    let minDigitRuns = entries.contains(where: \.pixels.isVolume) ? 1 : 2
    return names.allSatisfy { name in name.split { !$0.isNumber }.count >= minDigitRuns }
  }

  /// Returns the first folder that separates images from masks, such as `images`, rather than one class from another.
  private static func firstImageOrMaskFolder(among names: [String], of entries: [ManifestEntry]) -> String? {
    let subfolders = subfolders(of: entries)
    return names.first { name in
      if ImageMatchKey.imageFolders.contains(name.lowercased()) { return true }
      // `mask` can be a class (face masks), unless it repeats other class folders, as `masks/cat` next to `cat`.
      let hasMaskName =
        name.lowercased().hasPrefix("mask") || ImageMatchKey.annotationFolders.contains(name.lowercased())
      return hasMaskName && subfolders[name, default: []].contains { $0 != name && names.contains($0) }
    }
  }

  /// Returns one note if all class folders contain the same folders, which may be the real classes; otherwise none.
  static func notes(onClassFoldersOf entries: [ManifestEntry]) -> [ManifestNote] {
    let subfolders = subfolders(of: entries)
    let names = Set(entries.map(\.label)).sorted()
    let inAllClasses = names.reduce(Set(subfolders.values.joined())) { $0.intersection(subfolders[$1] ?? []) }
    let candidates = inAllClasses.filter { DatasetSplit(name: $0) == nil }
    guard names.count > 1, candidates.count > 1 else { return [] }
    let outer = names.prefix(2).map(quoted).list("and")
    let inner = candidates.sorted().prefix(2).map(quoted).list("and")
    let start = "The classes are the outer folders, such as \(outer), although they contain the same folders"
    return [ManifestNote(DatasetMessage("\(start), \(inner).", withoutNames: "\(start)."))]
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
