import Foundation
import Images

extension DatasetLayout {
  /// Proposes a layout with a folder per class, whatever these contain. It allows for folders around all others, and
  /// for folders of splits and of patients. It has no `{label}` if no level of folders remains for the classes.
  package init(proposingClassFoldersIn root: String) throws {
    let url = URL(fileURLWithPath: root)
    let scans = Scans(try FileTree(below: url).visibleFiles, in: url).images
    let masks = MaskFinder.masks(among: scans.map(\.file)).paths
    var paths = scans.filter { !masks.contains($0.name) }.map { $0.path.split(separator: "/").dropLast()[...] }
    var parts: [WildcardPattern.Part] = []
    var hasSplits = false
    while !parts.contains(.field("label")) {
      var names = Set(paths.compactMap(\.first))
      // Folders such as `masks` beside `images` contain no images.
      if names.contains(where: { ImagePath.imageFolders.contains($0.lowercased()) }) {
        names = names.filter { !ImagePath.annotationFolders.contains($0.lowercased()) }
      }
      guard let name = names.first else { break }
      if !hasSplits, Self.areSplits(names) {
        hasSplits = true
        names = names.filter { DatasetSplit(name: String($0)) != nil }
        parts.append(Self.splitField)
      } else if names.count == 1 {
        parts.append(.literal(String(name)))
      } else {
        parts.append(
          .field(!parts.contains(.field("patient")) && Self.containClassFolders(paths) ? "patient" : "label"))
      }
      paths = paths.filter { $0.first.map(names.contains) ?? false }.map { $0.dropFirst() }
    }
    let inner = paths.map { $0.first.flatMap { DatasetSplit(name: String($0)) } }
    if !hasSplits, !inner.contains(nil), inner.contains(.training) { parts.append(Self.splitField) }
    let pattern = WildcardPattern(parts: parts.flatMap { [$0, .literal("/")] } + [.anything])
    self = .folder(root)
    // Only some images are in folders such as `test`, which then are no splits.
    let hasStraySplits = !parts.contains(Self.splitField) && inner.contains { $0 != nil }
    if !scans.isEmpty, !images.contains(pattern) || hasStraySplits { images = [pattern] }
  }

  /// Whether some folders are those of splits. A single name of a split among others is probably a class.
  private static func areSplits(_ names: Set<Substring>) -> Bool {
    let splits = names.compactMap { DatasetSplit(name: String($0)) }
    return splits.contains(.training) && (splits.count > 1 || names.count == 1)
  }

  /// Whether the outermost folders are those of patients, and contain the folders of the classes.
  private static func containClassFolders(_ paths: [ArraySlice<Substring>]) -> Bool {
    var outerNames: [Substring: Set<Substring>] = [:]
    for path in paths where path.count > 1 {
      outerNames[path[path.startIndex + 1], default: []].insert(path[path.startIndex])
    }
    let names = Set(paths.compactMap(\.first))
    // Few patients have images of a rare class, but most classes have images of several patients.
    let areMostShared = 2 * outerNames.values.count { $0.count > 1 } > outerNames.count
    return names.count > outerNames.count && areMostShared && ClassName.allowedCount.contains(outerNames.count)
      && names.allSatisfy { PatientWords.isPatient(folder: $0) }
      && !outerNames.keys.allSatisfy { PatientWords.isPatient(folder: $0) }
  }

  /// The error for a folder that has no folders of classes.
  func classFolderError(found: String) -> DatasetError {
    DatasetError(
      root,
      """
      expected a folder per class with images, such as \(root)/cat and \(root)/dog, found \(found). For other layouts, \
      `heatsweep check FOLDER` proposes patterns in `images`
      """
    ).lackingClasses
  }
}

/// Checks of folders that would silently become wrong classes.
extension ClassFinder {
  /// - Throws: `DatasetError` if the folders of the classes seem to be something else.
  package func checkClassFolders(_ manifest: DatasetManifest) throws {
    guard let layout = settings.source.layout, layout.hasClassFolders else { return }
    let entries = manifest.entries.filter {
      settings.counterexampleFolder == nil || $0.group != CounterexampleGroup.counterexamples.name
    }
    let names = Set(entries.map(\.label))
    guard names.count > 1 else {
      let advice =
        entries.contains { $0.mask != nil } ? " (if the masks are a class, list all classes in `classes`)" : ""
      throw layout.classFolderError(found: names.first.map { "only \(quoted($0))\(advice)" } ?? "no images")
    }
    if let problem = Self.problem(withClassFolders: names, of: entries) {
      throw DatasetError(
        layout.root,
        "\(problem). Describe the paths in `images` or, if these folders are the classes, list them in `classes`"
      ).lackingClasses
    }
    let series = entries.filter { $0.pixels.isVolume && $0.name.split(separator: "/").last == $0.label[...] }.map(
      \.name)
    guard let name = series.min() else { return }
    let error = DatasetError(
      layout.root,
      """
      the folder \(quoted(name)) is a single DICOM series, not a class. A study needs several patients of each class: \
      name the folder that contains all patients, or describe their paths in `images`
      """)
    // Only if all folders are series can they be patients, whose classes a table may have.
    throw series.count == names.count ? error.lackingClasses : error
  }

  private static func problem(withClassFolders names: Set<String>, of entries: [ManifestEntry]) -> String? {
    let example = quoted(names.min() ?? "")
    // Names such as `D007` can also be classes, but not with fewer images than there are splits.
    let hasFewImages = entries.count < DatasetSplit.allCases.count * names.count
    let areNumbered = hasFewImages && names.allSatisfy { PatientWords.isPatient(folder: $0) }
    // Names such as `TCGA_4941_19960909` denote visits. For volumes, a single number suffices.
    let minNumbers = entries.contains(where: \.pixels.isVolume) ? 1 : 2
    let areVisits = names.count > 10 && names.allSatisfy { $0.split { !$0.isNumber }.count >= minNumbers }
    if areNumbered || areVisits || names.allSatisfy({ PatientWords.announceNumber(in: $0) }) {
      return "the folders, such as \(example), seem to be patients or series, not classes"
    }
    let subfolders = Self.subfolders(of: entries)
    for name in names.sorted() {
      let isMaskFolder = name.lowercased().hasPrefix("mask") || ImagePath.annotationFolders.contains(name.lowercased())
      let repeatsClasses = !subfolders[name, default: []].subtracting([name]).isDisjoint(with: names)
      if ImagePath.imageFolders.contains(name.lowercased()) || (isMaskFolder && repeatsClasses) {
        return "the folder \(quoted(name)) says what its files are, not what they show"
      }
    }
    return nil
  }

  /// Returns a note if the folders of all classes contain the same folders, which may be the real classes.
  static func note(onClassFoldersOf entries: [ManifestEntry]) -> ManifestNote? {
    let subfolders = subfolders(of: entries)
    let names = Set(entries.map(\.label)).sorted()
    let inner = names.map { subfolders[$0] ?? [] }
    let common = inner.reduce(inner.first ?? []) { $0.intersection($1) }.filter { DatasetSplit(name: $0) == nil }
    guard names.count > 1, common.count > 1 else { return nil }
    return """
      The classes are the outer folders, such as \(names.prefix(2).map(quoted).list("and")), although they contain the \
      same folders, \(common.sorted().prefix(2).map(quoted).list("and")).
      """
  }

  /// The names of the folders directly in that of each class.
  private static func subfolders(of entries: [ManifestEntry]) -> [String: Set<String>] {
    var subfolders: [String: Set<String>] = [:]
    for entry in entries {
      let folders = entry.name.split(separator: "/").dropLast().drop { $0 != entry.label }
      if let name = folders.dropFirst().first { subfolders[entry.label, default: []].insert(String(name)) }
    }
    return subfolders
  }
}
