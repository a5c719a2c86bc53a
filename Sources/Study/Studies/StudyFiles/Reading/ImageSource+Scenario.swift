import DatasetSources
import Demos
import Documents
import Foundation

/// A demo dataset: the value of the field `scenario`.
private enum Scenario: String, CaseIterable {
  /// Synthetic cardiac MRI images, whose class is the size of the heart. `tag` adds a small white square that
  /// correlates with the patient's sex or, if `shortcut_strength` is set, with the class.
  case size, tag

  /// Synthetic cardiac MRI images, whose class is the position of a white box in a corner, at an edge or by the heart.
  case corner, edge, near

  /// `decoy` has images with a patch whose gray level encodes the class, and `clean` has images without any shortcut.
  case decoy, clean

  /// Photographs of solar cells with a timestamp in one corner, or at a random position.
  case stamp
  case movingStamp = "moving_stamp"

  private static let defaultTimestampStrength = 0.9

  /// Throws if a field is set that has no effect on the scenario.
  func checkFieldsApply(_ fields: DocumentFields) throws {
    let problem = "does not apply to the scenario `\(rawValue)`"
    if let field = fields["shortcut_strength"], ![.tag, .decoy, .stamp, .movingStamp].contains(self) {
      throw field.error("\(problem); remove it")
    }
    if let field = fields["dataset"], [.size, .tag, .corner, .edge, .near].contains(self) {
      throw field.error("\(problem), whose images are synthetic; remove it")
    }
  }

  func generator(dataset: String?, strength: Double?, images: ImageCounts, directory: URL?) throws -> StoredGenerator {
    let counts = (images.training, images.validation, images.test)

    func solarCells(timestampPosition: SolarCellImages.TimestampPosition?) throws -> StoredGenerator {
      let cells = try SolarCellImages(
        dataset: dataset ?? SolarCells.name, timestampPosition: timestampPosition,
        shortcutStrength: strength ?? Self.defaultTimestampStrength, folder: directory, images: counts)
      return .solarCells(cells)
    }

    switch self {
    case .size: return .cardiac(CardiacImages(.size))
    case .tag: return .cardiac(CardiacImages(.tag, shortcutStrength: strength))
    case .corner: return .cardiac(CardiacImages(.corner))
    case .edge: return .cardiac(CardiacImages(.edge))
    case .near: return .cardiac(CardiacImages(.near))
    case .stamp: return try solarCells(timestampPosition: .fixed)
    case .movingStamp: return try solarCells(timestampPosition: .moving)
    case .clean where dataset == SolarCells.name: return try solarCells(timestampPosition: nil)
    case .decoy, .clean:
      let decoys = try DecoyImages(
        dataset: dataset ?? BuiltInDataset.all[0].name, hasDecoys: self == .decoy, shortcutStrength: strength ?? 1,
        folder: directory, images: counts)
      return .decoys(decoys)
    }
  }
}

extension ImageSource {
  /// Reads the fields `scenario`, `shortcut_strength` and `dataset`.
  /// - Parameter directory: the base of relative paths; `nil` to read no files.
  init(scenarioIn fields: DocumentFields, images: ImageCounts, directory: URL?) throws {
    guard let field = fields["scenario"] else {
      throw fields.mapping.error("missing field `scenario`, or `data` for your own images")
    }
    let scenario = try field.choice(Scenario.self)
    let strength = try fields["shortcut_strength"]?.number(in: StudyLimits.fraction)
    try scenario.checkFieldsApply(fields)
    let names = BuiltInDataset.all.map(\.name) + [SolarCells.name]
    let expected = "one of \(names.joined(separator: ", ")), or the path of a folder"
    let dataset = try fields["dataset"]?.nonEmptyText(expected: expected)
    do {
      self = .generated(
        try scenario.generator(dataset: dataset, strength: strength, images: images, directory: directory))
    } catch let error as DatasetError {
      // A misspelled dataset name fails as a missing folder, so the error also suggests similar built-in names.
      throw (fields["dataset"] ?? field).error("\(error)" + SpellingSuggestion.text(for: dataset ?? "", among: names))
    }
  }
}
