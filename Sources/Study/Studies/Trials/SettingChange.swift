/// A difference between two revisions of a study, such as `epochs (3, now 5)`.
package struct SettingChange: Hashable, CustomStringConvertible {
  package enum Detail: Hashable {
    /// The field has changed, but its values are unknown or too long to show.
    case unknown

    case values(old: String, new: String)

    /// The setting names files whose contents have changed, as the text describes.
    case contents(String)
  }

  /// A change within an item of a `{choice: [...]}` from which a Bayesian sampler chooses. Its field is not known.
  static var withinChoice: SettingChange { SettingChange("a setting of one of its choices") }

  /// The path of the field in the study file, such as `data.size`; in `withinChoice`, a phrase in its place.
  package let field: String

  package let detail: Detail

  package init(_ field: String, _ detail: Detail = .unknown) {
    self.field = field
    self.detail = detail
  }

  package var topLevelField: String { String(field.prefix { $0 != "." }) }

  package var isSeed: Bool { field == "seed" }

  /// Whether the dataset as a whole has changed, as opposed to one of its fields.
  package var isDataset: Bool { field == "data" }

  package var isFileContentChange: Bool { if case .contents = detail { true } else { false } }

  package var description: String {
    switch detail {
    case .unknown: field
    case .values(let old, let new): "\(field) (\(old), now \(new))"
    case .contents(let text): "\(field) (\(text))"
    }
  }
}
