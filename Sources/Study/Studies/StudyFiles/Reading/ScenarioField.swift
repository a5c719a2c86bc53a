import DatasetSources
import Demos
import Documents
import Foundation
import Images

extension ImageSource {
  private static let timestampStrength = 0.9

  /// A demo dataset: the value of the field `scenario`.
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

  /// Reads the fields `scenario`, `shortcut_strength` and `dataset`.
  /// - Parameter directory: the base of relative paths; `nil` to read no files.
  init(scenarioIn fields: DocumentFields, images: ImageCounts, directory: URL?) throws {
    guard let field = fields["scenario"] else {
      throw fields.mapping.error("missing field `scenario`, or `data` for your own images")
    }
    let scenario = try field.choice(Scenario.self)
    let strength = try fields["shortcut_strength"]?.number(in: StudyLimits.fraction)
    let problem = "does not apply to the scenario `\(scenario.rawValue)`"
    if let field = fields["shortcut_strength"], !scenario.hasShortcutStrength {
      throw field.error("\(problem); remove it")
    }
    if let syntheticDataset = scenario.syntheticDataset {
      if let field = fields["dataset"] { throw field.error("\(problem), whose images are synthetic; remove it") }
      self = .generated(CardiacImages(syntheticDataset, shortcutStrength: strength))
      return
    }
    let names = BuiltInDataset.all.map(\.name) + [SolarCells.name]
    let expected = "one of \(names.joined(separator: ", ")), or the path of a folder"
    let dataset = try fields["dataset"]?.nonEmptyText(expected: expected)
    let counts = (images.training, images.validation, images.test)
    do {
      let timestampPosition = SolarCellImages.TimestampPosition(rawValue: scenario.rawValue)
      if timestampPosition != nil || (scenario == .clean && dataset == SolarCells.name) {
        self = .generated(
          try SolarCellImages(
            dataset: dataset ?? SolarCells.name, timestampPosition: timestampPosition,
            shortcutStrength: strength ?? Self.timestampStrength, folder: directory, images: counts))
      } else {
        self = .generated(
          try DecoyImages(
            dataset: dataset ?? BuiltInDataset.all[0].name, hasDecoys: scenario == .decoy,
            shortcutStrength: strength ?? 1, folder: directory, images: counts))
      }
    } catch let error as DatasetError {
      // A misspelled name is taken for the path of a folder.
      throw (fields["dataset"] ?? field).error("\(error)" + SpellingSuggestion.text(for: dataset ?? "", among: names))
    }
  }
}
