import Foundation

/// The user's directories for files of heatsweep (XDG Base Directory Specification).
package enum UserDirectory {
  /// `$HOME`, which Foundation ignores, or else the user's directory in the system's database.
  package static var home: URL {
    let path = ProcessInfo.processInfo.environment["HOME"] ?? ""
    return path.hasPrefix("/") ? URL(filePath: path) : FileManager.default.homeDirectoryForCurrentUser
  }

  /// Returns a path in which `~/` at the start is replaced by the home directory, as a shell does.
  package static func expandingTilde(in path: String) -> String {
    path.hasPrefix("~/") ? home.path + path.dropFirst() : path
  }

  /// The directory for downloaded datasets and weights.
  package static var data: URL { directory("XDG_DATA_HOME", default: ".local/share") }

  package static var configuration: URL { directory("XDG_CONFIG_HOME", default: ".config") }

  package static var cache: URL { directory("XDG_CACHE_HOME", default: ".cache") }

  /// The directory in `$HEATSWEEP_CACHE`, which replaces `cache`; `nil` if that variable is not set.
  package static var chosenCache: URL? {
    ProcessInfo.processInfo.environment["HEATSWEEP_CACHE"].flatMap { $0.isEmpty ? nil : URL(filePath: $0) }
  }

  package static var state: URL { directory("XDG_STATE_HOME", default: ".local/state") }

  private static func directory(_ variable: String, default path: String) -> URL {
    // The specification requires relative paths to be ignored.
    let base = ProcessInfo.processInfo.environment[variable].flatMap { $0.hasPrefix("/") ? URL(filePath: $0) : nil }
    return (base ?? home.appending(path: path)).appending(path: "heatsweep")
  }
}
