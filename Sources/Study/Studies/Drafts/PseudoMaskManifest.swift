import DatasetSources
import Documents
import Files
import Foundation

/// The manifest that `heatsweep masks` writes beside its predicted masks, so that `heatsweep run FOLDER` can find the
/// masks.
package struct PseudoMaskManifest: Codable, Sendable, Equatable {
  package static let fileName = "masks.json"

  /// The beginning of the names of the directories that `heatsweep masks` writes by default.
  package static let directoryPrefix = "heatsweep-masks-"

  /// The absolute path from which a study reads the pseudo-masks.
  package enum Location: Codable, Sendable, Equatable {
    /// A folder with one mask per image file.
    case folder(String)

    /// A table that lists masks and exported image files, if the originals are stored in arrays or 3D volumes.
    case table(String)
  }

  package let files: Location

  /// The mask values of regions that the model should ignore; empty if the masks mark objects.
  package let irrelevantValues: [UInt8]

  /// The absolute path of the folder of images or the study file that was passed to `heatsweep masks`.
  package let source: String

  /// The text of the study file from which the pseudo-masks were predicted. When the user corrects masks, the model
  /// that predicts masks is trained again from this study file, so that it never learns from its own predictions.
  package let studyText: String

  /// The time at which the masks were written, in seconds since 1970.
  package let time: Double

  package init(files: Location, irrelevantValues: [UInt8], source: URL, studyText: String, time: Double) {
    self.files = files
    self.irrelevantValues = irrelevantValues
    self.source = source.standardizedFileURL.path
    self.studyText = studyText
    self.time = time
  }

  /// Returns the manifest in a directory of masks; `nil` if there is none.
  /// - Throws: `HeatsweepError` if it is damaged.
  package static func read(in directory: URL) throws -> PseudoMaskManifest? {
    try ConfinedDirectory(directory).check(fileName)
    return try JSONDecoder().decodeIfPresent(
      PseudoMaskManifest.self, at: directory.appending(path: fileName),
      fix: "delete it, and run `heatsweep masks` again")
  }

  /// Returns the newest manifest, among the folders of masks in `directory`, whose masks were predicted for the images
  /// in `folder`; `nil` if there is none.
  /// - Throws: `HeatsweepError` if any manifest is damaged, since the damaged manifest may belong to `folder`.
  package static func latest(for folder: URL, in directory: URL) throws -> PseudoMaskManifest? {
    let names = (try? FileManager.default.contentsOfDirectory(atPath: directory.path)) ?? []
    let all = try names.filter { $0.hasPrefix(directoryPrefix) }.compactMap {
      try read(in: directory.appending(path: $0))
    }
    let matching = all.filter { masks in
      guard case .folder(let path) = masks.files else { return false }
      return masks.source == folder.standardizedFileURL.path && FileManager.default.fileExists(atPath: path)
    }
    return matching.max { $0.time < $1.time }
  }

  package func write(to directory: URL) throws {
    try DurableFile.write(try JSONEncoder.stable.encode(self), to: directory.appending(path: Self.fileName).path)
  }

  /// Returns the fields to add to `data` so that a study file in `directory` uses these masks.
  package func fields(relativeTo directory: URL) -> [YAMLEntry] {
    let field: YAMLEntry =
      switch files {
      case .folder(let path): .field("masks", .text(directory.abbreviating(path)))
      case .table(let path): .field("table", .text(directory.abbreviating(path)))
      }
    guard !irrelevantValues.isEmpty else { return [field] }
    return [field, .field("irrelevant", .list(irrelevantValues.map { .number(Int($0)) }))]
  }

  /// Returns `fields(relativeTo:)` as a phrase, such as `` `masks: masks` and `irrelevant: [255]` ``.
  package func yamlFields(from directory: URL) -> String {
    fields(relativeTo: directory).map { "`\([$0].yaml.trimmingCharacters(in: .newlines))`" }.joined(separator: " and ")
  }

  /// Returns whether an experiment of a study file reads these masks.
  package func isUsed(by file: StudyFile) -> Bool {
    func isPath(_ configuredPath: String?, of path: String) -> Bool {
      configuredPath.map { URL(filePath: $0, relativeTo: file.directory).standardizedFileURL.path } == path
    }

    return file.outline.datasets.contains { settings in
      switch files {
      case .folder(let path): isPath(settings.maskFolder, of: path)
      case .table(let path): isPath(settings.source.layout?.table?.path, of: path)
      }
    }
  }

  /// Returns the settings of a folder with these pseudo-masks in place of its own masks. If `files` is a table, the
  /// settings are unchanged, since the table describes exported copies of the images. `latest` never returns a manifest
  /// with a table.
  func replacingMasks(of original: DatasetSettings) -> DatasetSettings {
    guard case .folder(let path) = files else { return original }
    var settings = original
    settings.maskFolder = path
    settings.maskValues.irrelevant = irrelevantValues
    settings.maskValues.marksIrrelevantRegion = !irrelevantValues.isEmpty
    return settings
  }
}
