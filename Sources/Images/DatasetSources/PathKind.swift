import Foundation

/// The type of the file system entry at a path.
package enum PathKind: Sendable {
  case file, directory

  /// Follows symbolic links. Returns `nil` if the path does not exist.
  package init?(of path: String) {
    var isDirectory: ObjCBool = false
    guard FileManager.default.fileExists(atPath: path, isDirectory: &isDirectory) else { return nil }
    self = isDirectory.boolValue ? .directory : .file
  }
}
