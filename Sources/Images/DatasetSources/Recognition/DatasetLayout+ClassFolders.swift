import Foundation
import Images

extension DatasetLayout {
  /// The folders in the path of an image, from some level on.
  private typealias Folders = ArraySlice<String>

  /// Proposes a layout with a folder per class, with images at any depth. The class folders may be nested in a single
  /// parent, in splits or in patients. It has no `{label}` if no level of folders remains for the classes.
  package init(proposingClassFoldersIn root: String) throws {
    self = .folder(root)
    let url = URL(fileURLWithPath: root)
    let scans = Scans(try FileTree(below: url).visibleFiles, in: url).images
    guard !scans.isEmpty else { return }
    let masks = MaskFinder.masks(among: scans).paths
    let imagePaths = scans.filter { !masks.contains($0.name) }.map(\.path)
    var paths: [Folders] = imagePaths.map { $0.split(separator: "/").map(String.init).dropLast() }
    var levels: [WildcardPattern.Part] = []
    while levels.last != .field("label"), let (level, names) = Self.outermostLevel(of: paths, below: levels) {
      levels.append(level)
      paths = paths.filter { $0.first.map(names.contains) ?? false }.map { $0.dropFirst() }
    }
    let innerSplits = Set(paths.map { $0.first.flatMap(DatasetSplit.init(name:)) })
    if !levels.contains(Self.splitField), !innerSplits.contains(nil), innerSplits.contains(.training) {
      levels.append(Self.splitField)
    }
    // If only some images are in folders such as `test`, the default patterns would mistake those for splits.
    let hasPartialSplitFolders = !levels.contains(Self.splitField) && innerSplits.contains { $0 != nil }
    let pattern = WildcardPattern(folders: levels)
    if hasPartialSplitFolders || !images.contains(pattern) { images = [pattern] }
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
    // A single name of a split among other names is probably a class.
    let splits = names.filter { DatasetSplit(name: $0) != nil }
    let areSplits = splits.map(DatasetSplit.init(name:)).contains(.training) && (splits.count > 1 || names.count == 1)
    if areSplits, !levels.contains(splitField) { return (splitField, splits) }
    if names.count == 1 { return (.literal(name), names) }
    let arePatients = !levels.contains(.field("patient")) && arePatientsWithClassFolders(paths)
    return (.field(arePatients ? "patient" : "label"), names)
  }

  /// Whether the outermost folders are those of patients, and contain the folders of the classes.
  private static func arePatientsWithClassFolders(_ paths: [Folders]) -> Bool {
    let names = Set(paths.compactMap(\.first))
    let pathsBySubfolder = Dictionary(grouping: paths.filter { $0.count > 1 }) { $0[$0.startIndex + 1] }
    let subfolders = pathsBySubfolder.keys
    // Few patients have images of a rare class, but most classes have images of several patients.
    let areMostShared = 2 * pathsBySubfolder.values.count { Set($0.map(\.first)).count > 1 } > subfolders.count
    return names.count > subfolders.count && areMostShared && ClassName.allowedCount.contains(subfolders.count)
      && names.allSatisfy(PatientWords.isPatient) && !subfolders.allSatisfy(PatientWords.isPatient)
  }

  /// Returns the error for a folder that has no class folders.
  func classFolderError(found: String) -> DatasetError {
    let expected = "a folder per class with images, such as \(root)/cat and \(root)/dog"
    let advice = "For other layouts, `heatsweep check FOLDER` proposes patterns in `images`"
    return DatasetError(root, "expected \(expected), found \(found). \(advice)", lacksClasses: true)
  }
}
