import DatasetSources
import Files
import Foundation

/// The hashes that an export withholds, in a file beside the model that stays with its owner.
///
/// The file of a folder of models lies beside that folder, so that it is not shared with it.
package struct PrivateHashes: Codable {
  package static let fileExtension = "private"

  /// The SHA-256 of the models' files, since another model may get the same name.
  private let models: [String]

  private let hashes: ImageHashes

  /// Writes the file, unless there are no hashes, and returns its path.
  /// - Parameter export: the file of the model, or the folder of the `files`.
  package static func write(_ hashes: ImageHashes, of files: [URL], beside export: URL) throws -> String? {
    guard hashes.count > 0 else { return nil }
    let contents = Self(models: try files.map { try sha256(Data(mappingFileAt: $0.path)) }, hashes: hashes)
    let path = file(beside: export).path
    try DurableFile.write(JSONEncoder.stable.encode(contents), to: path, mode: 0o600)
    return path
  }

  /// Returns the hashes of a model's file; `nil` if this user has none for it.
  /// - Parameter digest: returns the SHA-256 of that file.
  /// - Throws: `HeatsweepError` if they are damaged.
  package static func read(for model: URL, digest: () throws -> String?) throws -> ImageHashes? {
    let own = [model, model.resolvingSymlinksInPath()]
    let places = (own + own.map { $0.absoluteURL.deletingLastPathComponent() }).map(file(beside:))
    for (index, file) in places.enumerated() where PathKind(of: file.path) == .file && access(file.path, R_OK) == 0 {
      let result = Result { try JSONDecoder().decodeIfPresent(Self.self, at: file, fix: "export the model again") }
      // The file beside a folder may be another program's.
      guard let stored = try index < own.count ? result.get() : try? result.get() else { continue }
      if try digest().map(stored.models.contains) == true { return stored.hashes }
    }
    return nil
  }

  private static func file(beside export: URL) -> URL {
    URL(filePath: "\(export.standardizedFileURL.path).\(fileExtension)")
  }
}
