import Documents

/// The meaning of blank and uncertain values in a multi-label dataset: `blank_labels` and `uncertain_labels`.
package struct LabelPolicy: Codable, Sendable, Equatable {
  package enum Meaning: String, Codable, Sendable, CaseIterable {
    case negative, positive

    /// The image is left out of the label's experiment.
    case ignore
  }

  package var blank = Meaning.negative
  package var uncertain = Meaning.ignore

  static let fields = [
    FieldDefinition(
      "blank_labels",
      """
      With `labels`, the meaning of an empty cell, or of an image without annotations: `negative` (default), \
      `positive`, or `ignore` to leave the image out of that label's experiment.
      """),
    FieldDefinition("uncertain_labels", "The same for -1 and for values such as `n/a`; `ignore` by default."),
  ]

  package init() {}

  init(_ fields: DocumentFields) throws {
    blank = try fields["blank_labels"]?.choice(Meaning.self) ?? blank
    uncertain = try fields["uncertain_labels"]?.choice(Meaning.self) ?? uncertain
  }

  /// The fields of a study file that state the policy.
  package var yamlEntries: [YAMLEntry] {
    [.field("blank_labels", .text(blank.rawValue)), .field("uncertain_labels", .text(uncertain.rawValue))]
  }

  /// Returns 1 for a positive image, 0 for a negative one, and `nil` if it is left out.
  package func classIndex(of value: ImageLabels.Value) -> Int? {
    let meaning: Meaning =
      switch value {
      case .absent: .negative
      case .present: .positive
      case .blank: blank
      case .uncertain: uncertain
      }
    return meaning == .ignore ? nil : meaning == .positive ? 1 : 0
  }
}
