import DatasetSources
import Documents
import Images
import Mitigations

/// The decisions about a dataset or a test set that may be guesses, and so are shown before any result.
package struct DataChoices: Codable, Sendable, Equatable {
  /// A line per decision, which begins with the field that corrects it.
  package private(set) var lines: [String]

  /// - Parameters:
  ///   - layout: `nil` for arrays.
  ///   - patients: the patterns that name the patients, besides those of the layout.
  package init(layout: DatasetLayout?, patients: [WildcardPattern], hasPatients: Bool, format: ImageFormat) {
    let source = patients.isEmpty ? "named by the layout or the files" : patients.map(\.text).joined(separator: ", ")
    lines = (layout?.summaryLines ?? []) + ["patients: \(hasPatients ? source : "not named")"]
    if let policy = layout?.labelRule.policy {
      lines += policy.yamlEntries.yaml.split(separator: "\n").map(String.init)
    } else if format.classes.count == 2 {
      lines.append("positive: \(format.classes[format.positiveClass])")
    }
  }

  /// Fails for a built-in dataset, about which nothing is guessed.
  package init?(of experiment: Experiment) {
    guard let dataset = experiment.source.customDataset else { return nil }
    self.init(
      layout: dataset.settings.source.layout, patients: dataset.settings.patients.patterns,
      hasPatients: dataset.format.patients.maxFileCount > 0, format: dataset.format)
    if let subject = experiment.source.subject { add(experiment.evaluation.swapTest, for: subject) }
    if dataset.format.patients.isRequired {
      lines.append("patient_input: \(experiment.alternatives.map(\.patientInput.rawValue).uniqued().list("or"))")
    }
    lines += experiment.alternatives.compactMap(\.recommendation?.name).uniqued().map {
      "mitigation: `recommended` is \($0)"
    }
  }

  package mutating func add(_ policy: EvaluationPlan.SwapPolicy, for subject: ImageSubject) {
    lines.append("swap_test: \(policy.resolved(for: subject).rawValue) (\(subject.text))")
  }

  /// Returns the decisions in one line, after the name of the images.
  package func text(about name: String) -> String {
    "\(name) is read with \(lines.joined(separator: "; "))"
  }
}
