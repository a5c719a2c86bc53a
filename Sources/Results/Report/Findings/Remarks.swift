import Conclusions
import Documents
import Foundation
import Studies
import TrialResults

/// Remarks about how a study went, each in a few sentences. Anything that may invalidate its findings is a `Warning`.
struct Remarks {
  let study: Study
  let analysis: Analysis

  /// The part of the analysis that was planned before results were known; `nil` if all of it was.
  let analysisPlan: AnalysisPlan?

  let dataWarnings: [DataWarning]
  let externalTests: [ExternalTest]

  /// The remarks about finished trials that are missing from the comparisons. The terminal shows them too.
  var missingTrials: [String] {
    ([unreadableWarning] + cancellationWarnings + analysis.experiments.map(exclusionWarning)).compactMap(\.self)
  }

  /// All remarks, which the page lists.
  var all: [String] {
    let lists: [[String?]] = [
      [subsetNote, pendingNote, sliceNote], study.foldNotes, missingTrials,
      addedTrials, limitations, datasetNotes,
    ]
    return lists.joined().compactMap(\.self)
  }

  /// The notes about the datasets that are not serious enough to be a `Warning`.
  private var datasetNotes: [String] {
    let external = externalTests.flatMap { test in
      test.warnings.filter { $0.topic == .absentImages }.map { "Test set \(test.name.inQuotes): \($0.text)" }
    }
    return dataWarnings.filter { !$0.warning.canOverturnConclusion }.map(study.text) + external
  }

  private var sliceNote: String? {
    guard study.experiments.contains(where: { $0.source.format.hasVolumes }) else { return nil }
    return """
      Models are tested on all slices of each volume, as they would be for a new patient. Metrics per image therefore \
      include slices that may show nothing of their class: use the metrics per patient.
      """
  }

  // MARK: Missing trials

  private var subsetNote: String? {
    study.subset.map { subset in
      "Only a subset of the study was run, \(subset.description): \(analysis.counts.planned) of "
        + "\(study.fullTrialCount.counted("trial"))."
    }
  }

  var pendingNote: String? {
    let counts = analysis.counts
    guard counts.pending > 0 else { return nil }
    return "The study is unfinished, so all results are preliminary: \(counts.pending) of "
      + "\(counts.planned.counted("trial")) pending."
  }

  private var unreadableWarning: String? {
    let trials = analysis.records.filter { $0.state == .unreadable }
    guard !trials.isEmpty else { return nil }
    return "\(trials.count.counted("trial")) excluded because the stored results cannot be read: \(ids(of: trials))."
  }

  /// A warning for each reason for which trials were cancelled.
  private var cancellationWarnings: [String] {
    let cancelled = analysis.records.filter { $0.state == .cancelled }
    return cancelled.compactMap(\.exclusionReason).uniqued().map { reason in
      let trials = cancelled.filter { $0.exclusionReason == reason }
      return "\(trials.count.counted("trial")) without a result (\(reason)): \(ids(of: trials)). "
        + "Comparisons leave out the pairs that lack a model."
    }
  }

  /// Returns a comma-separated list of the first 20 trial IDs. The table of exclusions lists all of them.
  private func ids(of records: [TrialRecord]) -> String {
    let listed = records.prefix(20).map(\.trial.id)
    return (listed + (records.count > listed.count ? ["…"] : [])).joined(separator: ", ")
  }

  private func exclusionWarning(_ experiment: ExperimentAnalysis) -> String? {
    let arms = experiment.arms.filter { $0.counts.belowThreshold > 0 }
    guard !arms.isEmpty else { return nil }
    let counts = arms.map { "\($0.counts.belowThreshold) of \($0.counts.done) in arm \($0.name)" }
    let required = experiment.settings.requiredAccuracy.map { " (required: \($0))" } ?? ""
    return
      "Experiment \(experiment.name): models excluded due to low accuracy: \(counts.joined(separator: ", "))"
      + "\(required)."
  }

  // MARK: Growth of the study

  /// A note for each experiment that got more trials when results were known, which makes p-values too optimistic.
  private var addedTrials: [String] {
    study.fullExperiments.compactMap { experiment in
      guard let planned = analysisPlan?.sampleSize(of: experiment.name) else { return nil }
      let counts = [
        ("trials_per_arm", planned.trialsPerArm, experiment.trialsPerArm),
        ("final_trials", planned.finalTrials ?? 0, experiment.finalTrials ?? 0),
      ]
      let changes = counts.filter { $1 != $2 }.map { "\($0) (was \($1), now \($2))" }
      guard !changes.isEmpty else { return nil }
      return "Experiment \(experiment.name): raised when results were known: \(changes.joined(separator: ", ")). "
        + "p-values do not account for this."
    }
  }

  // MARK: Limits of the design

  /// The limitations of all experiments' designs. A text that applies to several experiments appears once, with their
  /// names.
  private var limitations: [String] {
    let experiments = analysis.experiments.map { (name: $0.name, texts: limitations(of: $0)) }
    return experiments.flatMap { $0.texts }.uniqued().map { text in
      text.attributed(to: experiments.filter { $0.texts.contains(text) }.map { $0.name })
    }
  }

  private func limitations(of experiment: ExperimentAnalysis) -> [String] {
    var texts: [String] = []
    for comparison in experiment.comparisons.uniqued(by: { [$0.arm.name, $0.reference.name] }) {
      let pair = "\(comparison.arm.name) and \(comparison.reference.name)"
      let differing = comparison.arm.settings.differences(from: comparison.reference.settings).map(\.title)
      if differing.count > 1 {
        texts.append(
          "\(pair) differ in several settings, so an effect cannot be attributed to one of them: "
            + "\(differing.joined(separator: ", ")).")
      }
      if !comparison.isMatched {
        let reason =
          comparison.arm.settings.isMatched(with: comparison.reference.settings)
          ? "only the winner of a search is compared" : "their trials have different learning rates or sampled settings"
        texts.append("\(pair) are compared as independent groups, because \(reason).")
      }
    }
    let settings = experiment.settings
    if Set(settings.evaluation.methods).isSuperset(of: [.hirescam, .gradcam]), settings.hasIdenticalCAMs {
      texts.append(
        "HiResCAM and Grad-CAM give identical heatmaps, because only global average pooling and a dense layer follow "
          + "the target layer. Their results are not independent evidence.")
    }
    texts += settings.heatmapLossWarnings.map { "\($0)." }
    if let (rows, columns) = settings.coarseMapSize {
      texts.append(
        "heatmaps have only \(rows) x \(columns) cells, too few to localize attributions. Set `target_layers` to an "
          + "earlier layer.")
    }
    let undefined = experiment.comparisons.map(\.metric).uniqued().flatMap { metric in
      experiment.arms.filter { $0.values(of: metric).count < $0.included.count }.map {
        """
        \(metric.name) is undefined for \(($0.included.count - $0.values(of: metric).count).counted("model")) of \
        \($0.name).
        """
      }
    }
    return texts + undefined
  }
}

extension String {
  /// Returns the text prefixed with the names of experiments, such as "Experiments a, b: …".
  func attributed(to experiments: [String]) -> String {
    "Experiment\(experiments.count > 1 ? "s" : "") \(experiments.joined(separator: ", ")): \(self)"
  }
}
