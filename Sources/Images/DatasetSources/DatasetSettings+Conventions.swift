extension DatasetSettings {
  /// Creates the settings that a study file would state for a folder with a conventional layout; `nil` if the folder
  /// has another one.
  /// - Parameter files: the paths of the files below the folder.
  package init?(conventionalFolder folder: String, files: [String]) {
    guard var layout = DatasetLayout.conventional(of: folder, files: files) else { return nil }
    // Only the key `folder` implies the folder of masks.
    let masks = layout.isFolder ? nil : layout.maskFolder()
    layout.hasMaskFolder = layout.isFolder
    self.init(source: .files(layout))
    maskFolder = masks
  }
}
