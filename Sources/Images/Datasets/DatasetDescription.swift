import Images

/// The phrases that reports use to describe a dataset.
package struct DatasetDescription: Sendable, Equatable {
  /// A short description, such as `lesions, 5 classes, 128 x 128 pixels`.
  package var title: String

  /// A description of the dataset in a few sentences.
  package var explanation: String

  /// The irrelevant region, which may still predict the class, such as `the marker`.
  package var shortcut: String

  /// The region in which the masks mark the shortcut; `nil` if they do not.
  package var shortcutRegion: Region?

  /// The name of the region that the outline of a mask surrounds, such as `the heart`.
  package var outlinedRegion: String

  /// A phrase for the region on which a heatmap should lie, such as `in the heart`.
  package var targetLocation: String

  /// The full names of classes whose names are abbreviations.
  package var classTitles: [String: String] = [:]

  /// - Parameter isShortcutMarked: whether masks mark the shortcut instead of the relevant region.
  package init(title: String, explanation: String, shortcut: String, shortcutRegion: Region?, isShortcutMarked: Bool) {
    self.title = title
    self.explanation = explanation
    self.shortcut = shortcut
    self.shortcutRegion = shortcutRegion
    outlinedRegion = isShortcutMarked ? shortcut : "the mask"
    targetLocation = isShortcutMarked ? "outside \(shortcut)" : "inside the mask"
  }
}
