import DatasetSources
import Datasets
import Demos
import Documents
import Images

/// The dataset of an experiment.
package enum ImageSource: Codable, Sendable, Equatable {
  /// The synthetic hearts, which have a known shortcut: the field `scenario`.
  case generated(StoredGenerator)

  /// The user's own images: the field `data`. The case is indirect, since its payload is large and is in every trial.
  indirect case custom(CustomDataset)

  /// The user's own dataset; `nil` for a built-in one.
  package var customDataset: CustomDataset? {
    guard case .custom(let dataset) = self else { return nil }
    return dataset
  }

  /// The generator of a built-in dataset; `nil` for the user's own images, and for a `RemovedDemo`.
  package var generator: CardiacImages? {
    guard case .generated(.cardiac(let images)) = self else { return nil }
    return images
  }

  package var format: ImageFormat {
    switch self {
    case .generated(let stored): stored.format
    case .custom(let dataset): dataset.format
    }
  }

  package var description: DatasetDescription {
    switch self {
    case .generated(let stored): stored.description
    case .custom(let dataset): dataset.datasetDescription
    }
  }

  /// The source of the regions; `masks` for a demo.
  package var region: RegionSource { customDataset?.region ?? .masks }

  /// The split sizes for each fold of a cross-validation; `nil` without folds.
  package var foldCounts: [ImageCounts]? { customDataset?.foldCounts }

  package var foldCount: Int? { foldCounts?.count }

  /// See `DatasetSettings.lacksPositiveClass(in:)`.
  package var lacksPositiveClass: Bool { customDataset?.settings.lacksPositiveClass(in: format) == true }

  /// The accuracy of guessing uniformly at random.
  package var chanceAccuracy: Double { 1 / Double(max(format.classes.count, 2)) }

  /// The main accuracy metric: balanced accuracy if the classes are imbalanced, and otherwise plain test accuracy.
  package var accuracyMetric: Metric {
    customDataset?.hasRareClasses == true ? Metric(.balancedAccuracy) : .testAccuracy
  }

  /// The class whose training images have a letter stamped on them as an artificial shortcut; `nil` for none.
  package var stampedClass: String? { customDataset?.settings.stampedClass }

  package var regions: Set<Region> { generator?.regions ?? format.regions }

  /// Whether any image has a mask.
  package var hasMasks: Bool { !format.segments.isEmpty }

  /// Whether masks can mark an irrelevant region.
  package var hasIrrelevantRegions: Bool {
    // If the background (mask value 0) is relevant, another mask value has to mark an irrelevant region.
    let isBackgroundRelevant = format.membership(of: .inside)[0]
    let isEverythingRelevant = isBackgroundRelevant && format.regions == [.inside]
    return hasMasks && !isEverythingRelevant
  }

  /// The size of each split must be a multiple of this number. It is the number of classes for a built-in dataset,
  /// whose classes are balanced, and 1 for the user's own images.
  var imageCountDivisor: Int { generator?.format.classes.count ?? 1 }

  /// The edited versions of the test set on which models are also tested, such as the images without the marker.
  package var variants: [ImageVariant] {
    guard case .generated(let stored) = self else { return [] }
    return stored.variants
  }

  /// Whether a shortcut was planted so that it indicates a wrong class in the unchanged test images.
  package var hasMisleadingTestImages: Bool {
    if case .generated(.decoys) = self { true } else { stampedClass != nil }
  }

  /// The variants whose shortcut indicates a wrong class.
  package var misleadingVariants: [ImageVariant] { variants.filter(\.isMisleading) }

  /// The quantity that measures which fraction of a heatmap lies on the shortcut; `nil` unless masks mark the shortcut.
  package var shortcutQuantity: Metric.Quantity? { description.shortcutRegion.map { .onRegion($0.name) } }

  /// The steps that turn an image file into the input of a model.
  package var preprocessing: Preprocessing {
    Preprocessing(customDataset?.settings, format: format, fingerprint: customDataset?.fingerprint)
  }

  /// Returns an error message about a setting or metric that needs the positive class, if that is unknown.
  func missingPositiveError(for name: String) -> String? {
    lacksPositiveClass && customDataset?.settings.predatesVersion5 == false
      ? "`\(name)` needs the class to find; set `positive` in `data` to \(format.classes.map(quoted).list("or"))"
      : nil
  }

  /// Returns an error message about a setting or metric that needs masks, if no image has one; otherwise `nil`.
  func missingMasksError(for name: String) -> String? {
    guard !hasMasks else { return nil }
    return """
      `\(name)` needs masks, and no image has one. Add `masks` (a folder or a pattern), `annotations` or \
      `irrelevant_boxes` to `data`, or remove `\(name)`
      """
  }
}
