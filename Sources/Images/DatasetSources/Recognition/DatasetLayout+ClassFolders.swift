import Foundation
import Images

extension DatasetLayout {
  /// Proposes a layout with a folder per class, such as `data/cat/1.png`, `train/cat/1.png`, `cat/train/1.png` or
  /// `p01/benign/1.png`. The pattern has no `{label}` if no level of folders remains for the classes.
  package init(proposingClassFoldersIn root: String) throws {
    self = .folder(root)
    let url = URL(fileURLWithPath: root)
    let files = GroupedImages(try FileTree(below: url).visibleFiles, in: url).images
    guard !files.isEmpty else { return }
    let maskPaths = MaskFinder.masks(among: files).paths
    let levels = FolderLevels(imagePaths: files.filter { !maskPaths.contains($0.name) }.map(\.path))
    let pattern = WildcardPattern(folders: levels.parts)
    // The default patterns are kept if they include this one, unless they would mistake a stray `cat/test` for a split.
    if levels.hasStraySplitFolders || !Self.folderPatterns.contains(pattern) { self.images = [pattern] }
  }

  /// Returns the error for a folder that has no class folders.
  func classFolderError(found: String) -> DatasetError {
    let expected = "a folder per class with images, such as \(root)/cat and \(root)/dog"
    let advice = "For other layouts, `heatsweep check FOLDER` suggests path patterns for the key `images`"
    return DatasetError(root, "expected \(expected), found \(found). \(advice)", hasNoLabels: true)
  }
}

/// The meaning of each level of folders, from the root down to the classes.
private struct FolderLevels {
  /// A part of a pattern per level: `data`, `{split}` and `{label}` for `data/train/cat/1.png`.
  private(set) var parts: [WildcardPattern.Part] = []

  /// Whether class folders contain split folders that do not split the dataset: `cat/test/1.png`, but `dog/2.png`.
  private(set) var hasStraySplitFolders = false

  /// For each image, its folders below the levels in `parts`.
  private var paths: [ArraySlice<String>]

  init(imagePaths: [String]) {
    paths = imagePaths.map { $0.split(separator: "/").map(String.init).dropLast() }
    while !parts.contains(DatasetLayout.labelField) {
      guard let level = nextLevel() else { break }
      parts.append(level.part)
      paths = paths.filter { $0.first.map(level.folders.contains) ?? false }.map { $0.dropFirst() }
    }
    if !parts.contains(DatasetLayout.splitField) { addSplitsInsideClasses() }
  }

  /// Returns the meaning of the next level, and the folders to descend into; `nil` if there are no more folders.
  private func nextLevel() -> (part: WildcardPattern.Part, folders: Set<String>)? {
    var names = Set(paths.compactMap(\.first))
    // Next to `images`, folders such as `masks` hold annotations, not input images.
    if names.contains(where: { ImageMatchKey.imageFolders.contains($0.lowercased()) }) {
      names = names.filter { !ImageMatchKey.annotationFolders.contains($0.lowercased()) }
    }
    if names.isEmpty { return nil }
    if let splits = splitFolders(among: names) { return (DatasetLayout.splitField, splits) }
    if names.count == 1, let onlyName = names.first { return (.literal(onlyName), names) }
    return (isNextLevelPatients ? .field(FieldName.patient) : DatasetLayout.labelField, names)
  }

  /// Returns the folders such as `train` and `test`; `nil` if the level is not that of the splits.
  private func splitFolders(among names: Set<String>) -> Set<String>? {
    guard !parts.contains(DatasetLayout.splitField) else { return nil }
    guard names.contains(where: { DatasetSplit(name: $0) == .training }) else { return nil }
    let splits = names.filter { DatasetSplit(name: $0) != nil }
    // `train` next to `car` and `bus` is a class.
    return splits.count == 1 && names.count > 1 ? nil : splits
  }

  /// Whether the next level has many patients, and the level below it has fewer classes, as in `p01/benign`.
  private var isNextLevelPatients: Bool {
    guard !parts.contains(.field(FieldName.patient)) else { return false }
    let patients = Set(paths.compactMap(\.first))
    var patientsByClass: [String: Set<String>] = [:]
    for folders in paths.map(Array.init) where folders.count > 1 {
      patientsByClass[folders[1], default: []].insert(folders[0])
    }
    let classes = patientsByClass.keys
    guard ClassName.allowedCount.contains(classes.count), patients.count > classes.count else { return false }
    guard patients.allSatisfy(PathKeywords.isPatient), !classes.allSatisfy(PathKeywords.isPatient) else { return false }
    // A rare class may have a single patient, but most classes have several.
    let classesWithSeveralPatients = patientsByClass.values.count { $0.count > 1 }
    return classesWithSeveralPatients > classes.count / 2
  }

  /// Adds a level for the splits if every image is in a folder such as `cat/train`.
  private mutating func addSplitsInsideClasses() {
    let splits = paths.compactMap { $0.first.flatMap(DatasetSplit.init(name:)) }
    if splits.count == paths.count, splits.contains(.training) {
      parts.append(DatasetLayout.splitField)
    } else {
      hasStraySplitFolders = !splits.isEmpty
    }
  }
}
