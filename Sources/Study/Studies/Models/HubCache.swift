import Foundation

/// The directory in which the libraries of Hugging Face keep their downloads. heatsweep only reads it.
package struct HubCache {
  /// The cache itself, or the folder of one repository in it.
  package let directory: URL

  package init(directory: URL) {
    self.directory = directory
  }

  /// Returns the folder of the revision `main` or, without `refs/main`, of the only cached revision; otherwise `nil`.
  package func snapshot(of weights: HubWeights) -> URL? {
    let name = "models--" + weights.repository.replacing("/", with: "--")
    let repository = directory.lastPathComponent == name ? directory : directory.appending(path: name)
    let snapshots = repository.appending(path: "snapshots")
    let revisions = (try? FileManager.default.contentsOfDirectory(atPath: snapshots.path)) ?? []
    let main = try? String(contentsOf: repository.appending(path: "refs/main"), encoding: .utf8)
    let matching = revisions.filter { main == nil || $0 == main?.trimmingCharacters(in: .whitespacesAndNewlines) }
    return matching.count == 1 ? snapshots.appending(path: matching[0]) : nil
  }

  /// Returns whether the cache has recorded that the repository has no file of this name. Other files that the cache
  /// lacks may just not have been downloaded.
  package func recordsAbsence(of file: String, in weights: HubWeights) -> Bool {
    guard let snapshot = snapshot(of: weights) else { return false }
    let repository = snapshot.deletingLastPathComponent().deletingLastPathComponent()
    let record = repository.appending(components: ".no_exist", snapshot.lastPathComponent, file)
    return FileManager.default.fileExists(atPath: record.path)
  }
}
