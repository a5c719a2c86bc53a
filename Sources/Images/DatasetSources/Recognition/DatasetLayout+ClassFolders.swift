import Foundation
import Images

extension DatasetLayout {
  /// The folders in the path of an image, from some level on.
  private typealias Folders = ArraySlice<String>

  /// Proposes a layout with a folder per class, such as `data/cat/1.png`, `train/cat/1.png`, `cat/train/1.png` or
  /// `p01/benign/1.png`. The pattern has no `{label}` if no level of folders remains for the classes.
  package init(proposingClassFoldersIn root: String) throws {
    self = .folder(root)
    let url = URL(fileURLWithPath: root)
    let files = Scans(try FileTree(below: url).visibleFiles, in: url).images
    guard !files.isEmpty else { return }
    let masks = MaskFinder.masks(among: files).paths
    let (levels, hasPartialSplits) = Self.folderLevels(of: files.filter { !masks.contains($0.name) }.map(\.path))
    // If only some images are in folders such as `test`, the default patterns would mistake those for splits.
    let pattern = WildcardPattern(folders: levels)
    if hasPartialSplits || !Self.folderPatterns.contains(pattern) { images = [pattern] }
  }

  /// Returns a pattern part per level of folders, and whether the classes contain split folders that are no level.
  private static func folderLevels(of imagePaths: [String]) -> ([WildcardPattern.Part], hasPartialSplits: Bool) {
    var paths: [Folders] = imagePaths.map { $0.split(separator: "/").map(String.init).dropLast() }
    var levels: [WildcardPattern.Part] = []
    while levels.last != labelField, let (level, names) = outermostLevel(of: paths, below: levels) {
      levels.append(level)
      paths = paths.filter { $0.first.map(names.contains) ?? false }.map { $0.dropFirst() }
    }
    if levels.contains(splitField) { return (levels, false) }
    let splitsInClasses = paths.compactMap { $0.first.flatMap(DatasetSplit.init(name:)) }
    let isFullySplit = splitsInClasses.count == paths.count && splitsInClasses.contains(.training)
    return isFullySplit ? (levels + [splitField], false) : (levels, !splitsInClasses.isEmpty)
  }

  /// Returns the pattern part (split, literal, patient or label) for the outermost folders, and the names it matches.
  private static func outermostLevel(
    of paths: [Folders], below levels: [WildcardPattern.Part]
  ) -> (WildcardPattern.Part, Set<String>)? {
    var names = Set(paths.compactMap(\.first))
    // Folders such as `masks` next to `images` contain no images.
    if names.contains(where: { ImagePath.imageFolders.contains($0.lowercased()) }) {
      names = names.filter { !ImagePath.annotationFolders.contains($0.lowercased()) }
    }
    guard let name = names.first else { return nil }
    let splits = names.filter { DatasetSplit(name: $0) != nil }
    let hasTrainingSplit = names.contains { DatasetSplit(name: $0) == .training }
    // `train` next to `car` and `bus` is a class.
    let isLoneSplitName = splits.count == 1 && names.count > 1
    if hasTrainingSplit, !isLoneSplitName, !levels.contains(splitField) { return (splitField, splits) }
    if names.count == 1 { return (.literal(name), names) }
    let arePatients = !levels.contains(.field(FieldName.patient)) && arePatientsWithClassFolders(paths)
    return (.field(arePatients ? FieldName.patient : FieldName.label), names)
  }

  /// Whether the outermost folders are those of patients, and contain the folders of the classes.
  private static func arePatientsWithClassFolders(_ paths: [Folders]) -> Bool {
    let names = Set(paths.compactMap(\.first))
    let pathsBySubfolder = Dictionary(grouping: paths.filter { $0.count > 1 }) { $0[$0.startIndex + 1] }
    let classes = pathsBySubfolder.keys
    guard ClassName.allowedCount.contains(classes.count), names.count > classes.count else { return false }
    guard names.allSatisfy(PathKeywords.isPatient), !classes.allSatisfy(PathKeywords.isPatient) else { return false }
    // Few patients have images of a rare class, but most classes have images of several patients.
    return 2 * pathsBySubfolder.values.count { Set($0.map(\.first)).count > 1 } > classes.count
  }

  /// Returns the error for a folder that has no class folders.
  func classFolderError(found: String) -> DatasetError {
    let expected = "a folder per class with images, such as \(root)/cat and \(root)/dog"
    let advice = "For other layouts, `heatsweep check FOLDER` suggests path patterns for the key `images`"
    return DatasetError(root, "expected \(expected), found \(found). \(advice)", lacksClasses: true)
  }
}
