import Conclusions
import Documents
import Studies

/// Something that may invalidate the finding of a study.
package struct Warning: Encodable, Sendable, Hashable {
  /// The kind of a warning. The cases are ordered by decreasing importance.
  package enum Kind: String, Encodable, Sendable, CaseIterable {
    /// Held-out images are not new to the models, for example because they have duplicates among the training images.
    case leak

    /// A file with results cannot be read.
    case unreadable

    /// The models have not taken some of their tests.
    case missing

    /// The patients are not stated, so that test images may show patients of the training images.
    case patients

    /// The models are probably not what the user expects, as with frozen random weights, or a method cannot work as
    /// described.
    case setup

    /// A finding that casts doubt on a model, other than the report's leading finding.
    case finding

    /// The chosen arm is not better than chance or misses a class, or an arm is worse than its reference in a metric
    /// other than the verdict's.
    case harm

    /// The results look better than they are, since a choice was made on the test images.
    case optimistic

    /// The results leave out some trials, folds or images.
    case incomplete

    /// A problem of the images.
    case dataset

    /// A test for a shortcut was skipped, or is inconclusive.
    case untested

    /// A heatmap metric is not informative for an arm, for example because many heatmaps are empty.
    case heatmaps

    /// Models that are compared were trained under different conditions.
    case mixed
  }

  package let kind: Kind
  package private(set) var text: String

  /// Further sentences, for which the first screen has no room; `nil` for none.
  package let details: String?

  package init(_ kind: Kind, _ text: String, details: String? = nil) {
    self.kind = kind
    self.text = text
    self.details = details
  }

  /// Returns the warnings of a study, the most important first. A warning that applies to only some experiments is
  /// prefixed with their names.
  static func all(in analysis: Analysis, of study: Study, besides others: [Warning]) -> [Warning] {
    let findings = zip(analysis.tasks, analysis.conclusions).enumerated().flatMap { index, item in
      (item.0.warnings(about: item.1.findings.dropFirst(index == 0 ? 1 : 0)) + item.0.unlearnedLabels(in: item.1)).map {
        Warning(.finding, index == 0 ? $0 : $0.attributed(to: [item.0.name]))
      }
    }
    let byExperiment = analysis.tasks.enumerated().flatMap { index, task in
      let shown = index == 0 ? task.testSet : nil
      let isFinished = analysis.counts.pending == 0
      return task.experiments.map {
        (name: $0.name, warnings: ExperimentWarnings(experiment: $0).all(besides: shown, isFinished: isFinished))
      }
    }
    let merged = byExperiment.flatMap(\.warnings).uniqued().map { original in
      let names = byExperiment.filter { $0.warnings.contains(original) }.map(\.name)
      var warning = original
      if names.count < byExperiment.count { warning.text = warning.text.attributed(to: names) }
      return warning
    }
    let missing = analysis.conclusions.flatMap(\.missingTests).uniqued().map(\.phrase)
    let lack = Warning(.missing, "The study lacks \(missing.list("and")). `heatsweep run DIRECTORY` completes it.")
    let all =
      others + (missing.isEmpty ? [] : [lack]) + findings
      + study.labelWarnings.map { Warning(.incomplete, "\($0.capitalizedStart).") } + merged
    return Kind.allCases.flatMap { kind in all.filter { $0.kind == kind } }
  }
}

extension MissingTest {
  fileprivate var phrase: String {
    switch self {
    case .concepts: "the search for concepts (which needs DINOv2)"
    case .editedImages: "tests on edited images"
    case .external(let path): "the test on \(path.inQuotes)"
    }
  }
}

extension TaskAnalysis {
  /// Returns a sentence that names the labels whose models are not better than chance, since a mean above chance would
  /// hide them.
  fileprivate func unlearnedLabels(in conclusion: Conclusion) -> [String] {
    if case .incomplete = conclusion.findings[0] { return [] }
    let unlearned = experiments.filter { label in
      label.choice != nil && testSet(of: label).map { label.isAboveChance(label.chosenArm.name, on: $0) } == false
    }
    guard hasLabels, !conclusion.isAtChance, !unlearned.isEmpty else { return [] }
    let names = unlearned.compactMap(\.source.label?.inQuotes).shortList(maxCount: 5)
    return ["The models of these labels are not significantly better than chance: \(names)."]
  }

  /// Returns the texts of the findings that cast doubt on a model.
  fileprivate func warnings(about findings: ArraySlice<Finding>) -> [String] {
    findings.compactMap { finding in
      switch finding {
      // What only the reference follows is the reason for the chosen arm, and casts no doubt on it.
      case .follows(let following)
      where following.cues.isEmpty || following.cues.allSatisfy(\.isNamed) && !isChosen(following.arm): nil
      case .follows: sentences(about: finding).prefix(2).joined(separator: " ")
      case .shortcut, .generalizationGap, .confounded, .chance:
        sentences(about: finding).joined(separator: " ")
      default: nil
      }
    }
  }
}
