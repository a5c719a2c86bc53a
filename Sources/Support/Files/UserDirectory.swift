import Foundation

/// The user's directories for files of heatsweep (XDG Base Directory Specification).
package enum UserDirectory {
  /// For downloaded datasets and weights.
  package static var data: URL { directory("XDG_DATA_HOME", default: ".local/share") }

  package static var configuration: URL { directory("XDG_CONFIG_HOME", default: ".config") }

  package static var cache: URL { directory("XDG_CACHE_HOME", default: ".cache") }

  package static var state: URL { directory("XDG_STATE_HOME", default: ".local/state") }

  private static func directory(_ variable: String, default path: String) -> URL {
    // The specification requires relative paths to be ignored.
    let base = ProcessInfo.processInfo.environment[variable].flatMap { $0.hasPrefix("/") ? URL(filePath: $0) : nil }
    return (base ?? FileManager.default.homeDirectoryForCurrentUser.appending(path: path)).appending(path: "heatsweep")
  }
}
