import Conclusions
import Documents
import Studies
import TrialResults

/// Parts of sentences and tables about a comparison.
extension ArmComparison {
  /// The title of the metric, such as "Test accuracy" or "HiResCAM heatmap in the heart".
  var title: String { metric.title(in: experiment.source) + (testSet.map { " on \($0.inQuotes)" } ?? "") }

  var difference: NumberText.Difference {
    NumberText.difference(effect?.estimate.value, effect?.estimate.interval, metric.quantity.unit)
  }

  /// The reason why the comparison has no result, as a sentence; `nil` if it has one.
  var skipReason: String? { obstacle.map { "\($0.clause(metric: title))." } }

  /// The sample sizes as text, such as "30 matched pairs", "12 and 10 models" or "252 patients, 5 folds".
  package var sampleSizes: String { sampleSizes(pair: "matched pair") }

  /// - Parameter pair: the noun for a model of each arm with the same seed.
  func sampleSizes(pair: String) -> String {
    switch test {
    case nil: return ""
    case .models(_, let statistics):
      if let pairs = statistics.pairs { return pairs.counted(pair) }
      guard statistics.countA != statistics.countB else { return "\(statistics.countA.counted("model")) per arm" }
      return "\(statistics.countB) and \(statistics.countA) models"
    case .pooled(let difference):
      let unitWithoutFolds = isMatched ? pair : "model"
      let unit = experiment.source.foldCount != nil ? "fold" : unitWithoutFolds
      let models = difference.unitCount.counted(unit)
      guard difference.patientCount > 0 else { return models }
      return "\(difference.patientCount.counted(arm.testedNoun(metric))), \(models)"
    }
  }
}

extension [ArmComparison] {
  /// A sentence after a space that explains why a difference is not that of the means beside it; empty if all are.
  var matchingNote: String {
    contains(where: \.omitsUnmatchedModels) ? " Differences use only the replicates that both arms have." : ""
  }
}

extension ArmAnalysis {
  var quotedName: String { name.inQuotes }

  /// The name of the test set in captions.
  var testSetTitle: String { testSet.map { "external test set \($0.inQuotes)" } ?? "internal test set" }

  var style: ArmStyle { ArmStyle(index: legend.styleIndex) }

  /// Returns the noun for the independent units in the test set of a metric: "patient", "image", or "case" if
  /// related images count as one.
  func testedNoun(_ metric: Metric) -> String {
    let images = included.prefix(1).flatMap { testSets.tested($0, scope: metric.scope) }.map(\.images)
    if images.contains(where: { !$0.patientNames.isEmpty }) { return "patient" }
    return images.contains { !$0.patients.isEmpty } ? "case" : "image"
  }
}

extension ExperimentAnalysis {
  /// The noun for the independent units among the study's own test images; see `ArmAnalysis.testedNoun`.
  var unitNoun: String { (arms.first { !$0.included.isEmpty } ?? mainReference).testedNoun(.testAccuracy) }
}

extension TestDecision {
  var word: String {
    switch self {
    case .better: "better"
    case .worse: "worse"
    case .equivalent: "equivalent"
    case .undecided: "undecided"
    }
  }
}

extension TestSetVerdict.Row {
  /// The reason why the comparison is undecided although its interval looks decisive; `nil` if there is none.
  var qualification: String? {
    guard case .undecided(let need) = outcome, need != .remainingTrials else { return nil }
    if comparison.isLostToCorrection { return "after correction for \(comparison.familySize) comparisons" }
    return switch need {
    case .fewerExclusions: "due to excluded models"
    case .externalTest: "since it is optimistic"
    case .fewerEmptyHeatmaps: "due to empty heatmaps"
    case .testPatients where comparison.pooled == nil: "due to few test images"
    default: nil
    }
  }

  /// A description of what would decide the comparison; `nil` if it is decided.
  var needText: String? {
    guard case .undecided(let need) = outcome else { return nil }
    return switch need {
    case .values: comparison.skipReason
    case .remainingTrials: "the remaining trials"
    case .plannedComparison: "add this arm to `comparisons`"
    case .fewerExclusions:
      "fewer excluded models (now \(comparison.arm.counts.excluded) of \(comparison.arm.counts.finished))"
    case .fewerEmptyHeatmaps: "fewer empty heatmaps, which cause the difference"
    case .externalTest: "an external test set, since the winner was chosen on these images"
    case .studyOfWinner: "several models of each winner: set `final_trials`"
    case .modelsPerArm(let count): "about \(count) models per arm"
    case .allFolds(let count): "a model for each of the \(count) folds"
    case .testPatients(let count): "a test set of about \(count.counted(comparison.arm.testedNoun(comparison.metric)))"
    case .moreData(let factor):
      "about \(factor) times as many images" + (comparison.experiment.source.foldCount == nil ? " and models" : "")
    }
  }
}

extension ArmComparison.Obstacle {
  /// - Parameter metric: the name of the metric, with which the clause may begin.
  func clause(metric: String) -> String {
    switch self {
    case .noModels(let arm, let trials): "\(arm.inQuotes) has no models to compare: \(trials.outcomeSummary)"
    case .unreliable(let reason): "\(metric) cannot be determined: \(reason.text)"
    case .noValues(let arm): "\(metric) is undefined for \(arm.inQuotes)"
    case .noMatchedModels(let arm, let reference): "\(arm.inQuotes) and \(reference.inQuotes) have no matched models"
    }
  }
}

extension MetricUnit {
  /// Returns the size of a difference without its sign: "12 points", "0.4 points".
  func amount(_ difference: Double) -> String {
    guard self == .fraction else { return NumberText.significant(abs(difference)) }
    let points = NumberText.significant(abs(difference) * 100)
    return "\(points)\u{A0}\(points == "1" ? "point" : "points")"
  }
}

extension TrialCounts {
  /// The exclusions as text, such as "3 below the accuracy threshold, 1 diverged".
  var exclusionSummary: String { Self.list(exclusions) }

  var outcomeSummary: String {
    Self.list([(pruned ?? 0, "pruned")] + exclusions + [(pending, "pending"), (unreadable ?? 0, "unreadable")])
  }

  private var exclusions: [(count: Int, reason: String)] {
    [
      (belowThreshold, "below the accuracy threshold"), (diverged, "diverged"), (failed, "failed"),
      (cancelled ?? 0, "cancelled"),
    ]
  }

  private static func list(_ outcomes: [(count: Int, reason: String)]) -> String {
    let named = outcomes.filter { $0.count > 0 }.map { "\($0.count) \($0.reason)" }
    return named.isEmpty ? "none excluded" : named.joined(separator: ", ")
  }
}
