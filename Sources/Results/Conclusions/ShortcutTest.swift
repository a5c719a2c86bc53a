import Studies

/// An accuracy on images in which a shortcut misleads, or is missing.
package enum ShortcutTest: Codable, Sendable, Hashable {
  /// The accuracy on edited test images, such as those of the swap test.
  case edit(metric: Metric)

  /// The mean over the classes of the accuracy on their worst group.
  case worstGroups(column: String)

  /// The test for the background of photographs.
  package static let swap = ShortcutTest.edit(metric: .swapAccuracy)
}
