import Foundation

/// The download cache of the Hugging Face libraries. heatsweep reads from this cache, but never writes to it.
package struct HubCache {
  /// The root directory of the cache, or the folder of a single repository within the cache.
  package let directory: URL

  package init(directory: URL) {
    self.directory = directory
  }

  /// Returns the cached folder of a repository's revision `main`. If `refs/main` is missing, returns the folder of the
  /// only cached revision. Returns `nil` if neither exists.
  package func snapshot(of weights: HubWeights) -> URL? {
    let name = "models--" + weights.repository.replacing("/", with: "--")
    let repository = directory.lastPathComponent == name ? directory : directory.appending(path: name)
    let snapshots = repository.appending(path: "snapshots")
    let revisions = (try? FileManager.default.contentsOfDirectory(atPath: snapshots.path)) ?? []
    let main = try? String(contentsOf: repository.appending(path: "refs/main"), encoding: .utf8)
    let matching = revisions.filter { main == nil || $0 == main?.trimmingCharacters(in: .whitespacesAndNewlines) }
    return matching.count == 1 ? snapshots.appending(path: matching[0]) : nil
  }

  /// Returns whether the cache records, in `.no_exist`, that the repository has no file of this name. A file that is
  /// merely absent from the cache may still exist on the Hub.
  package func recordsAbsence(of file: String, in weights: HubWeights) -> Bool {
    guard let snapshot = snapshot(of: weights) else { return false }
    let repository = snapshot.deletingLastPathComponent().deletingLastPathComponent()
    let record = repository.appending(components: ".no_exist", snapshot.lastPathComponent, file)
    return FileManager.default.fileExists(atPath: record.path)
  }
}
