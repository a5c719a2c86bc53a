import DatasetSources
import Datasets
import Demos
import Documents
import Images

/// The source of an experiment's images.
package enum ImageSource: Sendable {
  case generated(any DatasetGenerator)
  case custom(CustomDataset)

  /// The user's own dataset; `nil` for generated images.
  package var customDataset: CustomDataset? {
    guard case .custom(let dataset) = self else { return nil }
    return dataset
  }

  /// The generator of the images; `nil` for the user's own images.
  package var generator: (any DatasetGenerator)? {
    guard case .generated(let generator) = self else { return nil }
    return generator
  }

  package var format: ImageFormat {
    switch self {
    case .generated(let generator): generator.format
    case .custom(let dataset): dataset.format
    }
  }

  package var description: DatasetDescription {
    switch self {
    case .generated(let generator): generator.description
    case .custom(let dataset): dataset.description
    }
  }

  /// The number of images in each fold of a cross-validation; `nil` without folds.
  package var foldCounts: [ImageCounts]? { customDataset?.foldCounts }

  package var foldCount: Int? { foldCounts?.count }

  /// The accuracy of guessing.
  package var chanceAccuracy: Double { 1 / Double(max(format.classes.count, 2)) }

  /// The metric that stands for accuracy. With rare classes, the mean accuracy over the classes says more than the
  /// accuracy.
  package var accuracyMetric: Metric {
    customDataset?.hasRareClasses == true ? Metric(.balancedAccuracy) : .testAccuracy
  }

  /// The class whose training images have a planted letter; `nil` for none.
  package var stampedClass: String? { customDataset?.settings.stampedClass }

  package var regions: Set<Region> { generator?.regions ?? format.regions }

  /// Whether any image has a mask; `true` if the study file was parsed without reading files.
  var mayHaveMasks: Bool { format.classes.isEmpty || !format.segments.isEmpty }

  /// Whether masks can mark an irrelevant region; `true` if the study file was parsed without reading files.
  package var mayHaveIrrelevantRegions: Bool {
    guard !format.classes.isEmpty else { return true }
    // If the background (mask value 0) is relevant, another mask value has to mark an irrelevant region.
    let isBackgroundInside = format.membership(of: .inside)[0]
    return !format.segments.isEmpty && !(isBackgroundInside && format.regions == [.inside])
  }

  /// The number that the size of each split must be a multiple of, for balanced classes; 1 for the user's own files.
  var imageCountDivisor: Int { generator?.format.classes.count ?? 1 }

  /// The variants of the test images on which models are also tested.
  package var variants: [ImageVariant] { generator?.variants ?? [] }

  package var misleadingVariants: [ImageVariant] { variants.filter(\.isMisleading) }

  /// The fraction of a heatmap on the shortcut; `nil` unless the masks mark it.
  package var shortcutFraction: Metric.Quantity? { description.shortcutRegion.map { .onRegion($0.name) } }

  /// The steps that turn an image file into the input of a model.
  package var preprocessing: Preprocessing {
    Preprocessing(customDataset?.settings, format: format, fingerprint: customDataset?.fingerprint)
  }
}

extension ImageSource: Equatable {
  package static func == (first: ImageSource, second: ImageSource) -> Bool {
    switch (first, second) {
    case (.generated(let first), .generated(let second)): first.isEqual(to: second)
    case (.custom(let first), .custom(let second)): first == second
    case (.generated, .custom), (.custom, .generated): false
    }
  }
}

extension ImageSource: Codable {
  /// The same cases with a generator that can be encoded.
  private enum Stored: Codable {
    case generated(StoredGenerator)
    case custom(CustomDataset)
  }

  package init(from decoder: any Decoder) throws {
    switch try Stored(from: decoder) {
    case .generated(let stored): self = .generated(stored.generator)
    case .custom(let dataset): self = .custom(dataset)
    }
  }

  package func encode(to encoder: any Encoder) throws {
    switch self {
    case .generated(let generator): try Stored.generated(StoredGenerator(generator)).encode(to: encoder)
    case .custom(let dataset): try Stored.custom(dataset).encode(to: encoder)
    }
  }
}

extension ImageSource {
  /// Throws an error about a field of the study file that needs masks, such as `mitigation`, if no image has one.
  func requireMasks(for name: String, at field: DocumentField) throws {
    guard !mayHaveMasks else { return }
    throw field.error(
      """
      `\(name)` needs masks, and no image has one. Add `masks` (`auto` or a folder), `annotations` or \
      `irrelevant_boxes` to `data`, or remove `\(name)`
      """
    )
  }
}
