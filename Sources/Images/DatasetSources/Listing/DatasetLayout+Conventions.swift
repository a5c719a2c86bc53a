import Documents
import Foundation
import Images

/// The two layouts of a folder that need no description: a table `metadata.csv` or `metadata.xlsx`, and a folder
/// per class. In both, the masks are in a folder `masks`.
extension DatasetLayout {
  package static let metadataFileName = "metadata.csv"
  private static let metadataFileNames = [metadataFileName, "metadata.xlsx"]
  static let maskFolderName = "masks"

  /// Returns the layout of a folder that has a `metadata.csv`; `nil` if it has none.
  package static func metadataTable(in folder: String) -> DatasetLayout? {
    let paths = metadataFileNames.map { folder.withTrailingSlash + $0 }
    guard let path = paths.first(where: { PathKind(of: $0) == .file }) else { return nil }
    var layout = table(path)
    layout.hasMaskFolder = true
    return layout
  }

  /// Returns the conventional layout that a folder has; `nil` if it has neither, so that the user must describe it.
  ///
  /// A `metadata.csv` in a subfolder, or without the standard columns, does not leave the choice to the folders, since
  /// it may have the patients or the right labels.
  /// - Parameter files: the paths of the files below the folder.
  package static func conventional(of folder: String, files: [String]) -> DatasetLayout? {
    if var layout = metadataTable(in: folder) {
      // With `hasSeveralLabels`, no column `label` is derived from columns of 0 and 1.
      let table = try? layout.table.map {
        try MetadataTable(
          $0, in: layout.rootFolder, placeholders: [], fileFields: FieldName.files, hasSeveralLabels: true)
      }
      // A column states the masks, whatever the files in the folder are called.
      layout.hasMaskFolder = table?.columns[FieldName.mask] == nil
      return table?.listsFiles == true && table?.columns[FieldName.label] != nil ? layout : nil
    }
    guard !metadataFileNames.contains(where: { name in files.contains { $0.hasSuffix("/" + name) } }) else {
      return nil
    }
    let candidates = files.filter { !$0.hasPrefix(maskFolderName + "/") }
    // One image per folder suffices, since only the folders decide.
    let images = Dictionary(grouping: candidates, by: \.parentFolder).values.compactMap { paths in
      paths.first { PixelSource(file: URL(filePath: folder.withTrailingSlash + $0)) != nil }
    }
    let fields = folderPatterns.firstMatches(in: images).compactMap(\.self)
    let inSplits = fields.filter { $0[FieldName.split] != nil }
    let classes = Set((inSplits.isEmpty ? fields : inSplits).compactMap { $0[FieldName.label] })
    let areClasses =
      ClassName.allowedCount.contains(classes.count) && classes.allSatisfy { DatasetSplit(name: $0) == nil }
    return areClasses ? .folder(folder) : nil
  }

  /// Returns the path of the folder `masks`; `nil` if the layout has no such folder, or if that folder is a class.
  /// - Parameter classes: the classes that the study file lists.
  package func maskFolder(besides classes: [String] = []) -> String? {
    let path = rootFolder.url(of: Self.maskFolderName).path
    return hasMaskFolder && !classes.contains(Self.maskFolderName) && PathKind(of: path) == .directory ? path : nil
  }

  func classFolderError(found: String) -> DatasetError {
    let expected = "a folder per class with images, such as \(root)/cat and \(root)/dog"
    return DatasetError(root, "expected \(expected), found \(found). `heatsweep check FOLDER` lists what is there")
  }
}
