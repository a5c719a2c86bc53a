import Documents

/// A study file with one experiment that a command writes for the user to edit.
package struct StudyDocument {
  /// The lines of the first comment.
  package var heading: [String]

  /// The fields of the study before `experiments`.
  package var settings: [YAMLEntry] = []

  package var experiment: String
  package var experimentSettings: [YAMLEntry] = []

  /// The fields of `data`; empty if `experimentSettings` name the images.
  package var data: [YAMLEntry] = []

  package var arms: [YAMLEntry] = []

  /// The only item of `comparisons`; `nil` for the default comparisons.
  package var comparison: YAMLValue?

  package init(heading: [String], experiment: String) {
    self.heading = heading
    self.experiment = experiment
  }

  /// The comparison of the arms `baseline` and `retrained`, whose last layer is trained on counterexamples.
  package static var retrainingComparison: YAMLValue {
    ["reference": "baseline", "arms": ["retrained"], "metrics": ["worst_group_accuracy", "test_accuracy"]]
  }

  package var text: String {
    var fields: [YAMLEntry] = [.field("name", .text(experiment))] + experimentSettings
    if !data.isEmpty { fields.append(.field("data", .block(data))) }
    fields.append(.field("arms", .block(arms)))
    var entries = heading.map(YAMLEntry.comment) + settings
    entries += [.emptyLine, .field("experiments", .block([.item(.block(fields))]))]
    if let comparison { entries.append(.field("comparisons", .block([.item(comparison)]))) }
    return entries.yaml
  }
}
