import DatasetSources
import Datasets
import Documents
import Foundation
import Images

/// The source of an experiment's images.
public enum ImageSource: Codable, Sendable, Equatable {
  /// Synthetic cardiac MR images, in the dataset `marker` with a white box in some of them. In the fraction
  /// `shortcutStrength` of the images, 0...1, the class decides whether there is a marker; in the others, chance
  /// decides. If it is `nil`, the images of males have the marker, as in the paper (see `README.md`).
  case synthetic(SyntheticDataset, shortcutStrength: Double?)

  /// A dataset of gray images, such as FashionMNIST, with or without a decoy patch in a corner.
  case decoys(DecoyImages)

  /// Photographs of solar cells, with or without a timestamp that correlates with the class.
  case solarCells(SolarCellImages)

  case custom(CustomDataset)

  public var format: ImageFormat {
    switch self {
    case .synthetic: .cardiac
    case .decoys(let decoys): decoys.format
    case .solarCells(let cells): cells.format
    case .custom(let dataset): dataset.format
    }
  }

  /// The number of images in each fold of a cross-validation; `nil` without folds.
  package var foldCounts: [ImageCounts]? {
    if case .custom(let dataset) = self {
      dataset.foldCounts
    } else {
      nil
    }
  }

  package var foldCount: Int? { foldCounts?.count }

  /// With rare classes, the mean accuracy over the classes says more than the accuracy.
  public var accuracyMetric: Metric {
    if case .custom(let dataset) = self, dataset.hasRareClasses == true { return Metric(.balancedAccuracy) }
    return .testAccuracy
  }

  public var regions: Set<Region> {
    switch self {
    case .synthetic(let dataset, _): dataset.hasMarkers ? [.inside, .fat, .marker] : [.inside, .fat]
    case .decoys, .solarCells, .custom: format.regions
    }
  }

  /// Whether any image has a mask; `true` if the study file was parsed without reading files.
  var mayHaveMasks: Bool { format.classes.isEmpty || !format.segments.isEmpty }

  /// Whether masks can mark an irrelevant region; `true` if the study file was parsed without reading files.
  public var mayHaveIrrelevantRegions: Bool {
    guard !format.classes.isEmpty else { return true }
    // If the background (mask value 0) is relevant, another mask value has to mark an irrelevant region.
    let isBackgroundInside = format.membership(of: .inside)[0]
    return !format.segments.isEmpty && !(isBackgroundInside && format.regions == [.inside])
  }

  /// The number that the size of each split must be a multiple of, for balanced classes; 1 for the user's own files.
  var imageCountDivisor: Int {
    if case .custom = self {
      1
    } else {
      format.classes.count
    }
  }

  /// Whether markers can be removed, added or swapped without any other change.
  public var supportsMarkerInterventions: Bool {
    switch self {
    case .synthetic(let dataset, _): dataset.hasMarkers
    case .decoys(let decoys): decoys.hasDecoys
    case .solarCells(let cells): cells.timestampPosition != nil
    case .custom: false
    }
  }

  public var syntheticDataset: SyntheticDataset? {
    if case .synthetic(let dataset, _) = self {
      dataset
    } else {
      nil
    }
  }

  /// The field `shortcut_strength` of a synthetic dataset, if it is set.
  public var shortcutStrength: Double? {
    if case .synthetic(_, let strength) = self {
      strength
    } else {
      nil
    }
  }

  /// The steps that turn an image file into the input of a model.
  public var preprocessing: Preprocessing {
    switch self {
    case .synthetic, .decoys, .solarCells: Preprocessing(nil, format: format)
    case .custom(let dataset): Preprocessing(dataset.settings, format: format)
    }
  }
}

extension ImageSource {
  /// Throws an error about a field of the study file that needs masks, such as `mitigation`, if no image has one.
  func requireMasks(for name: String, at field: StudyField) throws {
    guard !mayHaveMasks else { return }
    throw field.error(
      """
      `\(name)` needs masks, and no image has one. Add `masks`, `annotations` or `ignore` to `data`, or remove `\(name)`
      """
    )
  }

  private enum Scenario: String, CaseIterable {
    /// Synthetic images; see `SyntheticDataset`.
    case size, marker, corner, edge, near

    /// Images with a decoy patch, and images without any shortcut.
    case decoy, clean

    /// Photographs with a timestamp in one corner or anywhere.
    case stamp

    case movingStamp = "moving_stamp"

    var syntheticDataset: SyntheticDataset? { SyntheticDataset(rawValue: rawValue) }

    var hasShortcutStrength: Bool { [.marker, .decoy, .stamp, .movingStamp].contains(self) }
  }

  /// - Parameter directory: the base of relative paths; `nil` to read no files.
  init(_ fields: StudyFields, images: ImageCounts, directory: URL?) throws {
    guard let field = fields["scenario"] else {
      throw fields.mapping.error("missing field `scenario`, or `data` for your own images")
    }
    let scenario = try field.choice(Scenario.self)
    let strength = try fields["shortcut_strength"]?.number(in: StudyLimits.fraction)
    if let field = fields["shortcut_strength"], !scenario.hasShortcutStrength {
      throw field.error("does not apply to the scenario `\(scenario.rawValue)`; remove it")
    }
    if let syntheticDataset = scenario.syntheticDataset {
      if let field = fields["dataset"] {
        throw field.error(
          "does not apply to the scenario `\(scenario.rawValue)`, whose images are synthetic; remove it")
      }
      self = .synthetic(syntheticDataset, shortcutStrength: strength)
      return
    }
    let names = BuiltInDataset.all.map(\.name) + [SolarCells.name]
    let dataset = try fields["dataset"]?.text(
      expected: "one of \(names.joined(separator: ", ")), or the path of a folder"
    ) { !$0.isEmpty && !$0.utf8.contains(0) }
    let counts = (images.training, images.validation, images.test)
    do {
      let timestampPosition = SolarCellImages.TimestampPosition(rawValue: scenario.rawValue)
      if timestampPosition != nil || scenario == .clean && dataset == SolarCells.name {
        self = .solarCells(
          try SolarCellImages(
            dataset: dataset ?? SolarCells.name, timestampPosition: timestampPosition,
            shortcutStrength: strength ?? 0.9, folder: directory, images: counts))
      } else {
        self = .decoys(
          try DecoyImages(
            dataset: dataset ?? BuiltInDataset.all[0].name, hasDecoys: scenario == .decoy,
            shortcutStrength: strength ?? 1, folder: directory, images: counts))
      }
    } catch let error as DatasetError {
      // A misspelled name is taken for the path of a folder.
      throw (fields["dataset"] ?? field).error("\(error)" + SpellingSuggestion.text(for: dataset ?? "", among: names))
    }
  }

  /// - Parameter directory: the base of relative paths; `nil` to read no files. The format then has no classes, and the
  ///   counts are the maximum.
  static func customDataset(
    _ field: StudyField, seed: UInt64, directory: URL?
  ) throws -> (source: ImageSource, images: ImageCounts) {
    var settings = try DatasetSettings(field, directory: directory)
    if CustomDataset.environment.skipsDamagedFiles { settings.skipsDamagedFiles = true }
    guard directory != nil else {
      let side = ImageFormat.allowedSides.lowerBound
      let format = ImageFormat(height: side, width: side, classes: [], segments: [])
      let count = ImageCounts.maxCount
      let counts = ImageCounts(training: count, validation: count, test: count)
      return (
        .custom(CustomDataset(settings: settings, seed: seed, format: format, counts: counts, digest: "")), counts
      )
    }
    let dataset = CustomDataset(settings: settings, seed: seed, try CustomDataset.prepare(settings, seed: seed))
    return (.custom(dataset), dataset.counts)
  }
}
