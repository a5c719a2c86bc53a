import Files
import Foundation

/// The proof, in the user's home, that a text in an output directory is the user's own. The owner of its file proves
/// nothing, since a copy of another person's directory belongs to the user too.
package enum UserRecord {
  private static var folder: URL { UserDirectory.state.appending(path: "records") }

  /// Errors are ignored, since a study must also run without a home directory.
  package static func add(_ text: String) {
    try? folder.makeDirectory()
    try? SecretFile.write("", to: path(of: text))
  }

  package static func contains(_ text: String) -> Bool {
    (try? SecretFile.read(path(of: text))) != nil
  }

  private static func path(of text: String) -> String {
    folder.appending(path: sha256(text.utf8)).path
  }
}
