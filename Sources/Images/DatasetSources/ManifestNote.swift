import Documents

/// A message for the user about the files of a dataset, as one or more sentences.
package struct ManifestNote: Sendable, Hashable, ExpressibleByStringInterpolation {
  package enum Kind: Sendable {
    case remark

    /// Images are left out. `test` and `predict` show such notes with their results.
    case omission

    /// Rows of a table are left out because their images do not exist.
    case missingImages

    /// Files are treated as masks, and therefore get no prediction.
    case recognizedMasks

    /// Different spellings of a patient ID are merged into one patient.
    case mergedPatients

    /// The cells of a multi-label table are not taken as they are written.
    case interpretedLabels
  }

  package let message: SensitiveText
  package let kind: Kind

  package var text: String { message.text }

  package init(_ message: SensitiveText, kind: Kind = .remark) {
    self.message = message
    self.kind = kind
  }

  package init(stringLiteral text: String) {
    self.init(SensitiveText(text))
  }

  package init(stringInterpolation: SensitiveText.StringInterpolation) {
    self.init(SensitiveText(stringInterpolation: stringInterpolation))
  }
}

extension [ManifestNote] {
  /// Appends a note with the number of files and the first name, unless there are no files.
  package mutating func add(_ kind: ManifestNote.Kind, _ text: String, files names: [String]) {
    guard let first = names.first else { return }
    append(ManifestNote("\(text): \(names.count), such as \(names: quoted(first)).", kind: kind))
  }
}
