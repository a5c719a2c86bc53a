import Foundation

/// The user's directories for files of heatsweep (XDG Base Directory Specification).
package enum UserDirectory {
  /// `$HOME`, which Foundation ignores, or else the user's directory in the system's database.
  package static var home: URL { home(in: ProcessInfo.processInfo.environment) }

  /// Returns a path in which `~/` at the start is replaced by the home directory, as a shell does.
  package static func expandingTilde(in path: String) -> String {
    path.hasPrefix("~/") ? home.path + path.dropFirst() : path
  }

  /// The directory for downloaded datasets and weights.
  package static var data: URL { directory("XDG_DATA_HOME", default: ".local/share") }

  package static var configuration: URL { directory("XDG_CONFIG_HOME", default: ".config") }

  /// Returns the cache of a process with these variables, unless it has the option `--cache`.
  package static func cache(in environment: [String: String] = ProcessInfo.processInfo.environment) -> URL {
    chosenCache(in: environment) ?? directory("XDG_CACHE_HOME", default: ".cache", in: environment)
  }

  /// Returns the directory in `$HEATSWEEP_CACHE`; `nil` if that variable is not set.
  package static func chosenCache(in environment: [String: String] = ProcessInfo.processInfo.environment) -> URL? {
    environment["HEATSWEEP_CACHE"].flatMap { $0.isEmpty ? nil : URL(filePath: $0) }
  }

  package static var state: URL { directory("XDG_STATE_HOME", default: ".local/state") }

  private static func directory(
    _ variable: String, default path: String, in environment: [String: String] = ProcessInfo.processInfo.environment
  ) -> URL {
    // The specification requires relative paths to be ignored.
    (absolutePath(environment[variable]) ?? home(in: environment).appending(path: path)).appending(path: "heatsweep")
  }

  private static func home(in environment: [String: String]) -> URL {
    absolutePath(environment["HOME"]) ?? FileManager.default.homeDirectoryForCurrentUser
  }

  private static func absolutePath(_ value: String?) -> URL? {
    value.flatMap { $0.hasPrefix("/") ? URL(filePath: $0) : nil }
  }
}
