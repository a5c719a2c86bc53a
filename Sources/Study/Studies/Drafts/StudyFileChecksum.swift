import Files
import Foundation

/// The checksum line at the end of a study file that heatsweep has generated for a folder of images.
///
/// The line begins like `# draft 1a2b3c4d:5e6f7a8b`, where "draft" marks a generated file. The first digest is a hash
/// of the `heatsweep run` command line, so that the same command recognizes its file later. The second digest is a hash
/// of all other lines of the file, and shows whether the user has edited the file. An edited file is never overwritten.
package struct StudyFileChecksum {
  /// Whether the file has been edited since heatsweep generated it.
  package let isEdited: Bool

  /// Parses the checksum line in the text of a study file; `nil` if there is no such line, or if a command other than
  /// `command` generated the file.
  package init?(in text: String, command: String) {
    let line = /(?m)^# draft (?<command>\w{8}):(?<contents>\w{8}).*\n?/
    guard let match = text.firstMatch(of: line), match.command == Self.digest(command) else { return nil }
    isEdited = match.contents != Self.digest(text.replacingCharacters(in: match.range, with: ""))
  }

  /// Returns the command that writes a study file, with any subset; `nil` if the user has written or edited the file.
  package static func command(writing text: String) -> String? {
    let whole = text.components(separatedBy: "\n# \(StudySubset.comment)")[0]
    guard let command = whole.firstMatch(of: /Written by `(heatsweep run .*)` for \d/)?.1 else { return nil }
    return Self(in: whole, command: String(command))?.isEdited == false ? String(command) : nil
  }

  /// Returns the text of a study file, followed by its checksum line.
  static func appended(to text: String, command: String) -> String {
    let body = text + "\n"
    let checksum = "draft \(digest(command)):\(digest(body))"
    return body + "# \(checksum) (keep this line: it identifies the command that generated this file)\n"
  }

  private static func digest(_ text: String) -> Substring {
    sha256(Data(text.utf8)).prefix(8)
  }
}
