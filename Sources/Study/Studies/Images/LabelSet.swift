import DatasetSources
import Datasets
import Documents
import Files

/// The labels of a multi-label experiment, which the field `labels` selects. Each label is a binary
/// classification in a separate `Experiment`.
package struct LabelSet: Codable, Sendable, Equatable {
  /// The name of the experiment in the study file.
  package let name: String

  /// The labels for which an `Experiment` is created.
  package let labels: [String]

  /// The requested labels that get no experiment, because they have too few examples.
  package let omitted: [String]

  /// The group of this experiment's label; `nil` if the study has begun before version 6.0.
  package internal(set) var group: LabelGroup?

  package init(name: String, labels: [String], omitted: [String]) {
    self.name = name
    self.labels = labels
    self.omitted = omitted
  }

  /// - Parameter listed: the labels that the field `labels` names; empty for `labels: all`.
  init(
    _ field: DocumentField, listing listed: [String], name: String, among all: [LabelSummary], columns: ColumnScreening
  ) throws {
    let known = all.map(\.name)
    let requested = try (listed.isEmpty ? all.filter(\.isFinding).map(\.name) : listed).map { name in
      guard let label = all.first(where: { $0.name == name }) else {
        if columns.hasColumn(named: name) {
          throw field.error(
            "the column \(quoted(name)) cannot be a label: it has another use, or the table has a column `label`")
        }
        let suggestion = SpellingSuggestion.text(for: name, among: known)
        let hint = suggestion.isEmpty ? "; the dataset has \(known.quotedList())" : suggestion
        throw field.error("no image has the label \(quoted(name))\(hint)")
      }
      return label
    }
    self.name = name
    labels = requested.filter { $0.omissionSentence == nil }.map(\.name)
    omitted = requested.filter { $0.omissionSentence != nil }.map(\.name)
    guard !labels.isEmpty else {
      let usable = all.filter { $0.omissionSentence == nil }.map(\.name).quotedList()
      throw field.error("no label remains. \(requested.first?.omissionSentence ?? "") Choose among \(usable)")
    }
  }

  /// Returns the name of a label's experiment, such as `chest-Edema`.
  /// - Parameter all: all labels of the dataset, whether they are requested or not.
  func experimentName(of label: String, among all: [String]) -> String {
    func joined(_ label: String) -> String {
      DocumentField.validName(for: "\(name)-\(label)")
    }
    let isUnique = all.count { joined($0).lowercased() == joined(label).lowercased() } == 1
    return isUnique ? joined(label) : "\(joined(label).prefix(33))-\(sha256(label.utf8).prefix(6))"
  }
}

extension ImageSource {
  /// The label that the models detect; `nil` unless the field `labels` is set.
  package var label: String? { customDataset?.settings.label }

  package var labelSet: LabelSet? { customDataset?.labelSet }

  /// The preprocessing of the test images that the models of all labels share.
  package var sharedPreprocessing: Preprocessing { preprocessing.shared(byLabels: labelSet?.labels ?? []) }

  /// The number of labels that have an experiment, or 1 without `labels`. Statistical tests are corrected for multiple
  /// testing over this many labels.
  package var labelCount: Int { labelSet?.labels.count ?? 1 }
}

extension Experiment {
  /// The experiment's name in the study file. The per-label experiments of a multi-label dataset share this name.
  package var baseName: String { source.labelSet?.name ?? name }
}

extension Study {
  /// The experiments, grouped by the item of the study file that defines them. A group has one experiment per label, or
  /// a single experiment if the field `labels` is not set.
  package var experimentsByBaseName: [[Experiment]] {
    experiments.map(\.baseName).uniqued().map { name in experiments.filter { $0.baseName == name } }
  }

  /// Warnings about labels that are left out entirely, and about labels for which some arms cannot be trained.
  package var labelWarnings: [String] {
    experimentsByBaseName.flatMap { experiments -> [String] in
      var lines: [String] = []
      if let omitted = experiments[0].source.labelSet?.omitted, !omitted.isEmpty {
        lines.append("labels with too few patients are left out: \(omitted.map(quoted).list("and"))")
      }
      for arms in experiments.map(\.omittedArms).uniqued() where !arms.isEmpty {
        let lacking = experiments.filter { $0.omittedArms == arms }
        let names =
          lacking.count == experiments.count
          ? "all of them" : lacking.compactMap(\.source.label).map(quoted).list("and")
        lines.append(
          "\(arms.map(quoted).list("and")) cannot be trained for labels \(lacking[0].omissionReason): \(names)")
      }
      return lines
    }
  }
}
