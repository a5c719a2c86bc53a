import DatasetSources
import Documents
import Files
import Foundation

/// The digests of the masks in a folder as heatsweep wrote them, so that it replaces none that a user has painted.
package struct WrittenMasks {
  private let folder: URL

  package init(of subject: MaskSubject, in directory: URL) {
    folder = directory.appending(path: subject.folderName)
  }

  private var file: URL { folder.appending(path: "heatsweep-digests.json") }

  /// Throws `HeatsweepError` if the folder has a mask that `record` has not seen.
  package func requireUnchanged() throws {
    let fix = "delete the folder, or move it away to keep its masks"
    let written = try JSONDecoder().decodeIfPresent([String: String].self, at: file, fix: fix) ?? [:]
    let changed = try digests().filter { written[$0.key] != $0.value }.keys
    guard let first = changed.min() else { return }
    throw HeatsweepError(
      """
      \(folder.relativePath): \(changed.count.counted("mask")) may have been corrected by hand, such as \
      \(first.safeForLine), and would be replaced; \(fix)
      """)
  }

  func record() throws {
    try DurableFile.write(JSONEncoder.stable.encode(digests()), to: file.path)
  }

  private func digests() throws -> [String: String] {
    let paths = FileManager.default.subpaths(atPath: folder.path) ?? []
    let masks = paths.filter { $0.hasSuffix(".png") && PathKind(of: folder.appending(path: $0).path) == .file }
    return try Dictionary(
      uniqueKeysWithValues: masks.map { ($0, blake2b(try Data(contentsOf: folder.appending(path: $0)))) })
  }
}
