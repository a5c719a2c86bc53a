import DatasetSources
import Images

/// The changes of the marker that the demos plant in their images.
extension ImageVariant {
  package static let removed = ImageVariant(
    region: .marker, change: "removed", title: "with the marker removed",
    action: "removing the marker from all test images")

  /// Datasets in which each class has its own marker do not have this variant.
  package static let added = ImageVariant(
    region: .marker, change: "added", title: "with the marker on all images",
    action: "adding the marker to all test images")

  /// The marker points to a wrong class: the next one if each class has its own marker. Otherwise, the marker is
  /// removed from images that have it and added to all others.
  package static let swapped = ImageVariant(
    region: .marker, change: "swapped", title: "with the marker swapped",
    action: """
      giving each image the marker of the next class or, if there is only one marker, swapping it between images with \
      and without it
      """,
    isMisleading: true)

  /// The variants of all scenarios, in the order of their metrics.
  package static let builtIn: [ImageVariant] = [.removed, .added, .swapped]
}
