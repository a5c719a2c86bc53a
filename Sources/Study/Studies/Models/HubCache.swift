import Files
import Foundation

/// The directory in which the libraries of Hugging Face keep their downloads. heatsweep only reads it.
package struct HubCache {
  /// The cache itself, or the folder of one repository in it.
  package let directory: URL

  package init(directory: URL) {
    self.directory = directory
  }

  /// Finds the directory by the same variables as the library `huggingface_hub`.
  package init(environment: [String: String]) {
    directory =
      environment.path("HF_HUB_CACHE") ?? environment.path("HUGGINGFACE_HUB_CACHE")
      ?? environment.huggingFaceHome.appending(path: "hub")
  }

  /// Returns the user's access token, from the same variables and the same file as `huggingface_hub`; `nil` for none.
  package static func token(environment: [String: String]) -> String? {
    guard !environment.isOn("HF_HUB_DISABLE_IMPLICIT_TOKEN") else { return nil }
    let file = environment.path("HF_TOKEN_PATH") ?? environment.huggingFaceHome.appending(path: "token")
    let texts = [
      environment["HF_TOKEN"], environment["HUGGING_FACE_HUB_TOKEN"], try? String(contentsOf: file, encoding: .utf8),
    ]
    return texts.compactMap { $0?.filter { !$0.isWhitespace } }.first { !$0.isEmpty }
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
}

/// Environment variables as `huggingface_hub` reads them.
extension [String: String] {
  package func isOn(_ variable: String) -> Bool {
    ["1", "on", "true", "yes"].contains(self[variable, default: ""].lowercased())
  }

  fileprivate func path(_ variable: String) -> URL? {
    self[variable].flatMap { $0.isEmpty ? nil : URL(filePath: UserDirectory.expandingTilde(in: $0)) }
  }

  fileprivate var huggingFaceHome: URL {
    let caches = path("XDG_CACHE_HOME") ?? UserDirectory.home.appending(path: ".cache")
    return path("HF_HOME") ?? caches.appending(path: "huggingface")
  }
}
