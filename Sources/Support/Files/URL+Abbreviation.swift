import Foundation

extension URL {
  /// Returns an absolute path relative to this directory if it is inside, and otherwise unchanged.
  package func abbreviating(_ absolutePath: String) -> String {
    let directory = standardizedFileURL.path
    guard absolutePath != directory else { return "." }
    let prefix = directory.hasSuffix("/") ? directory : directory + "/"
    return String(absolutePath.trimmingPrefix(prefix))
  }
}
