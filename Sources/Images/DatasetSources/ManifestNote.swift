/// A message for the user about the files of a dataset, as one or more sentences.
package struct ManifestNote: Sendable, Hashable, ExpressibleByStringInterpolation {
  package enum Kind: Sendable {
    case remark

    /// Images are left out. `test` and `predict` show such notes with their results.
    case omission

    /// Rows of a table are left out because their images do not exist. They are no loss, however many they are,
    /// since people use samples of datasets on purpose.
    case missingImages

    /// Different spellings of a patient ID are merged into one patient.
    case mergedPatients

    /// Masks, annotations or names in a list belong to no image, or images have no annotation.
    case unused

    /// The dataset is probably not read as it was meant, so that the results may be wrong.
    case warning

    /// The dataset contradicts its description, or its labels are in doubt, so that no study or test begins.
    case contradiction
  }

  /// The fraction of the images of a class that may be left out, or have contradictory labels, without a warning.
  package static let maxAffectedFraction = 0.02

  /// Returns `warning` if more than `maxAffectedFraction` of some items are affected, and otherwise `unused`.
  package static func kind(ofUnused count: Int, among total: Int) -> Kind {
    Double(count) > maxAffectedFraction * Double(total) ? .warning : .unused
  }

  package let message: DatasetMessage
  package let kind: Kind

  /// For each image that is left out or has contradictory labels, its class or its labels; empty if they are unknown.
  package let affectedImages: [[String]]

  /// The text of another note that this one repeats; `nil` for none.
  package var repeatedText: String?

  package var text: String { message.text }

  package init(_ message: DatasetMessage, kind: Kind = .remark, affectedImages: [[String]] = []) {
    self.message = message
    self.kind = kind
    self.affectedImages = affectedImages
  }

  package init(stringLiteral text: String) {
    self.init(DatasetMessage(stringLiteral: text))
  }
}

extension [ManifestNote] {
  /// Appends a note with the number of files and the first name, unless there are no files.
  /// - Parameter classes: the class or the labels of each image of an omission; `nil` if they are unknown.
  package mutating func add(
    _ kind: ManifestNote.Kind, _ text: String, files names: [String], classes: [[String]]? = nil
  ) {
    guard let first = names.first else { return }
    let affected: [[String]] = kind == .omission ? classes ?? names.map { _ in [] } : []
    let message = DatasetMessage("\(text): \(names.count)", suchAs: quoted(first))
    append(ManifestNote(message, kind: kind, affectedImages: affected))
  }

  /// Returns a contradiction with the number of files whose labels are in doubt; none if there are no files.
  /// - Parameter fix: the sentence that says how to settle it, without a period.
  package static func doubt(_ text: String, files names: [String], fix: String) -> Self {
    names.prefix(1).map {
      ManifestNote(DatasetMessage("\(text): \(names.count)", suchAs: quoted($0), ". \(fix)."), kind: .contradiction)
    }
  }

  /// Appends the note on images without a row.
  /// - Parameter isSample: whether all rows have their images, so that the others are no loss. Otherwise, the names on
  ///   both sides may fail to match.
  mutating func add(unlisted names: [String], classes: [[String]]? = nil, isSample: Bool) {
    add(.omission, "Left out images that have no row in the table", files: names, classes: isSample ? [] : classes)
  }

  package mutating func warn(_ message: DatasetMessage) {
    append(ManifestNote(message, kind: .warning))
  }
}
