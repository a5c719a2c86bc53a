import Files
import Foundation

/// The checksum line at the end of a study file that heatsweep has generated for a folder of images.
///
/// A digest of the command lets the same command find the file again. A digest of the other lines shows whether the
/// user has edited them. An edited file is never replaced.
package struct StudyFileChecksum {
  /// Whether the file was written without checking the images for confounders, since they could not be read.
  package let isProvisional: Bool

  /// Whether the file differs from what was written.
  package let isEdited: Bool

  /// Reads the checksum line in the text of a study file; `nil` if it has none, or one of another command.
  package init?(in text: String, command: String) {
    guard let match = text.firstMatch(of: /(?m)^# (provisional-)?draft (\w{8}):(\w{8}).*\n?/),
      match.2 == Self.digest(command)
    else { return nil }
    isProvisional = match.1 != nil
    isEdited = match.3 != Self.digest(text.replacingCharacters(in: match.range, with: ""))
  }

  /// Returns the text of a study file, followed by its checksum line.
  static func stamping(_ text: String, command: String, isProvisional: Bool) -> String {
    let body = text + "\n"
    let stamp = "\(isProvisional ? "provisional-" : "")draft \(digest(command)):\(digest(body))"
    return body + "# \(stamp) (keep this line: it identifies the command that generated this file)\n"
  }

  private static func digest(_ text: String) -> Substring {
    sha256(Data(text.utf8)).prefix(8)
  }
}
