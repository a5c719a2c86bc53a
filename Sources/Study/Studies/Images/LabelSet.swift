import DatasetSources
import Datasets
import Documents
import Files

/// The labels into which the field `labels` divides an experiment of a study file. Each is an `Experiment` of its own.
package struct LabelSet: Codable, Sendable, Equatable {
  /// The name of the experiment in the study file.
  package let name: String

  /// The labels that have an experiment.
  package let labels: [String]

  /// The requested labels that have too few images.
  package let omitted: [String]

  package init(name: String, labels: [String], omitted: [String]) {
    self.name = name
    self.labels = labels
    self.omitted = omitted
  }

  /// - Parameter listed: the labels that the field names; empty for `all`.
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

  /// Returns the name of a label's experiment, such as `chest-Edema`. Its seeds follow from it.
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

  /// The number of labels that are tested in the same way, and for which each finding is corrected.
  package var labelCount: Int { labelSet?.labels.count ?? 1 }
}

extension Experiment {
  /// The name in the study file, which the experiments of several labels share.
  package var baseName: String { source.labelSet?.name ?? name }
}

extension Study {
  /// The experiments for each one in the study file: itself, or those of its labels.
  package var experimentsByBaseName: [[Experiment]] {
    experiments.map(\.baseName).uniqued().map { name in experiments.filter { $0.baseName == name } }
  }

  /// Warnings about the labels that have no experiment, or lack some arms.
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
