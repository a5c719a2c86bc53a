import DatasetSources
import Datasets
import Documents
import Images

extension CustomDataset {
  /// Parses the field `data` of a study file, and reads its images.
  /// - Parameter experiment: the name of the experiment. If it has begun, its images are prepared as they were then.
  init(_ field: DocumentField, of experiment: String, seed: UInt64, context: StudyFile.Context) throws {
    var settings = try DatasetSettings(field, directory: context.directory)
    let regionField = try field.fields(known: DatasetSettingsParser.fields.names)["region"]
    let stated = try regionField.map(RegionSource.init)
    if let stated { settings.rules?.region = stated.forPreparation }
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
