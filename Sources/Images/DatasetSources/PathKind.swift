import Foundation

/// What a path leads to, or what a path in a study file has to lead to.
package enum PathKind: Sendable {
  case file, directory, fileOrDirectory

  /// Returns `file` or `directory` after following links; `nil` if the path does not exist.
  package init?(of path: String) {
    var isDirectory: ObjCBool = false
    guard FileManager.default.fileExists(atPath: path, isDirectory: &isDirectory) else { return nil }
    self = isDirectory.boolValue ? .directory : .file
  }
}
