/// A remark for the user about the files of a dataset, as one or more sentences.
package struct ManifestNote: Sendable, ExpressibleByStringInterpolation {
  package let text: String

  /// Whether the note counts images that are left out, which results on these files must mention.
  package let isOmission: Bool

  package init(_ text: String, isOmission: Bool = false) {
    self.text = text
    self.isOmission = isOmission
  }

  package init(stringLiteral text: String) {
    self.init(text)
  }

  package static func omission(_ text: String) -> ManifestNote {
    ManifestNote(text, isOmission: true)
  }
}
