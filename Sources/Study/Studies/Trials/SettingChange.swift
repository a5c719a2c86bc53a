/// A difference between two revisions of a study, such as `epochs (3, now 5)`.
package struct SettingChange: Hashable, CustomStringConvertible {
  package enum Detail: Hashable {
    /// The field has changed, but its values are unknown or too long to show.
    case unknown

    case values(old: String, new: String)

    /// A range, a list of choices or the sampler has changed, or the setting is sampled in only one of the two
    /// revisions.
    case distributions(old: String, new: String)

    /// The contents of the files that the setting names have changed. The associated text describes the change.
    case contents(String)

    /// Some item of a `{choice: [...]}` in a Bayesian search has changed. Which item is unknown, since only a digest of
    /// all items is stored.
    case withinChoice
  }

  /// The path of the field in the study file, such as `data.size`.
  package let field: String

  package let detail: Detail

  package init(_ field: String, _ detail: Detail = .unknown) {
    self.field = field
    self.detail = detail
  }

  package var topLevelField: String { SettingPath(field).root }

  package var isSeed: Bool { field == "seed" }

  /// Whether the dataset as a whole has changed, as opposed to one of its fields.
  package var isDataset: Bool { field == "data" }

  package var changesSearchSpace: Bool { if case .distributions = detail { true } else { false } }

  package var isFileContentChange: Bool { if case .contents = detail { true } else { false } }

  package var description: String {
    switch detail {
    case .unknown: field
    case .values(let old, let new), .distributions(let old, let new): "\(field) (\(old), now \(new))"
    case .contents(let text): "\(field) (\(text))"
    case .withinChoice: "a setting inside a `choice`"
    }
  }
}
