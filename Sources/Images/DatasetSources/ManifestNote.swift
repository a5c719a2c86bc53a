/// A remark for the user about the files of a dataset, as one or more sentences.
package struct ManifestNote: Sendable, ExpressibleByStringInterpolation {
  package enum Kind: Sendable {
    case remark

    /// Images are left out, which results on these files must mention.
    case omission

    /// Files are taken for masks, and therefore get no prediction.
    case recognizedMasks

    /// Different names are taken for one patient.
    case spelling
  }

  package let text: String
  package let kind: Kind

  package init(_ text: String, kind: Kind = .remark) {
    self.text = text
    self.kind = kind
  }

  package init(stringLiteral text: String) {
    self.init(text)
  }

  package static func omission(_ text: String) -> ManifestNote {
    ManifestNote(text, kind: .omission)
  }
}

extension [ManifestNote] {
  /// Notes a number of files and the first of them, unless there are none.
  mutating func add(_ text: String, _ names: [String], kind: ManifestNote.Kind = .omission) {
    guard let first = names.first else { return }
    append(ManifestNote("\(text): \(names.count), such as \(quoted(first)).", kind: kind))
  }
}
