import Files
import Foundation

/// The settings of the Hugging Face Hub, from the same environment variables as the library `huggingface_hub`.
package struct HubEnvironment {
  private let variables: [String: String]

  package init(_ variables: [String: String]) {
    self.variables = variables.filter { !$0.value.isEmpty }
  }

  /// The address of the Hub, or of a mirror.
  package var endpoint: String { variables["HF_ENDPOINT"]?.replacing(/\/+$/, with: "") ?? "https://huggingface.co" }

  /// Whether downloads are forbidden.
  package var isOffline: Bool { isOn("HF_HUB_OFFLINE") }

  package var cache: HubCache {
    HubCache(directory: path("HF_HUB_CACHE") ?? path("HUGGINGFACE_HUB_CACHE") ?? home.appending(path: "hub"))
  }

  /// The user's access token, from a variable or from the file that `hf auth login` writes; `nil` for none.
  package var token: String? {
    guard !isOn("HF_HUB_DISABLE_IMPLICIT_TOKEN") else { return nil }
    let file = path("HF_TOKEN_PATH") ?? home.appending(path: "token")
    let texts = [
      variables["HF_TOKEN"], variables["HUGGING_FACE_HUB_TOKEN"], try? String(contentsOf: file, encoding: .utf8),
    ]
    return texts.compactMap { $0?.filter { !$0.isWhitespace } }.first { !$0.isEmpty }
  }

  private var home: URL {
    let caches = path("XDG_CACHE_HOME") ?? UserDirectory.home.appending(path: ".cache")
    return path("HF_HOME") ?? caches.appending(path: "huggingface")
  }

  private func isOn(_ name: String) -> Bool {
    ["1", "on", "true", "yes"].contains(variables[name, default: ""].lowercased())
  }

  private func path(_ name: String) -> URL? {
    variables[name].map { URL(filePath: UserDirectory.expandingTilde(in: $0)) }
  }
}
