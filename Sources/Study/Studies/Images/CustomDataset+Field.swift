import DatasetSources
import Datasets
import Documents
import Images

extension CustomDataset {
  /// Parses the field `data` of a study file, and reads its images.
  /// - Parameters:
  ///   - experiment: the name of the experiment. If it has begun, its images are prepared as they were then.
  ///   - context: `nil` to only validate the field. The result then has valid `settings`, but no images.
  init(_ field: DocumentField, of experiment: String, seed: UInt64, context: StudyFile.Context?) throws {
    var settings = try DatasetSettings(field, directory: context?.directory)
    let regionField = try field.fields(known: DatasetSettingsParser.fields.names)["region"]
    let stated = try regionField.map(RegionSource.init)
    if let stated { settings.rules?.region = stated.forPreparation }
    guard let context else {
      // The placeholder counts are the maximum, so that no batch size is rejected before the real counts are known.
      let counts = ImageCounts(
        training: ImageCounts.maxCount, validation: ImageCounts.maxCount, test: ImageCounts.maxCount)
      self.init(settings: settings, seed: seed, format: .placeholder, counts: counts, digest: "")
      return
    }
    if context.skipsDamagedFiles { settings.skipsDamagedFiles = true }
    let begun = context.storedStudy?.experiments.first { $0.baseName == experiment }?.source.customDataset
    settings.keepPatients(of: begun?.settings)
    var asRead = settings
    if let begun, begun.settings.predatesVersion5 {
      settings.rules = nil
      settings.positive = settings.positive ?? begun.settings.positive
      asRead = settings
      // Its thresholds refer to the class that was guessed then.
      asRead.positive = settings.positive ?? begun.resolvedSettings.positive
    } else if let begun, begun.settings.predatesVersion6 {
      settings.rules?.edition = nil
      asRead = settings
      asRead.rules?.usualValues = begun.settingsAsRead.rules?.usualValues
    }
    let images = try context.datasets.dataset(asRead, seed: seed, progress: context.datasets.report)
    self.init(settings: settings, seed: seed, images: images)
    statedRegion = stated == .masks ? nil : stated
    guard let regionField, stated != region else { return }
    throw regionField.error(
      stated == .masks
        ? "no image has a mask; add `masks` or `annotations` to `data`, or choose another region"
        : "the dataset has masks, which would not be used; remove `region`, or replace the masks by `masks: none`")
  }
}

extension ImageFormat {
  /// The format of a `CustomDataset` that has not been read. Unlike any real format, it has no classes.
  fileprivate static let placeholder = ImageFormat(
    height: PixelSize.allowedSides.lowerBound, width: PixelSize.allowedSides.lowerBound, classes: [], segments: [])

  /// Whether this is the format of real images, and not the `placeholder`.
  var isResolved: Bool { !classes.isEmpty }
}
