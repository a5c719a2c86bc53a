import Conclusions
import Documents
import Statistics
import Studies
import TrialResults

/// Parts of sentences and tables about a comparison.
extension ArmComparison {
  /// The title of the metric, such as "Test accuracy" or "HiResCAM heatmap in the heart".
  var title: String { metric.title(in: arm.source) + (testSet.map { " on \($0.inQuotes)" } ?? "") }

  var differenceText: NumberText.Difference {
    NumberText.difference(test?.difference.value, test?.difference.interval, metric.quantity.unit)
  }

  /// The means of the worse and of the better arm, such as "60.0 % against 94.0 % in AUROC".
  var loss: String {
    let means = (gain < 0 ? [armMean, referenceMean] : [referenceMean, armMean]).map { metric.quantity.unit.text($0) }
    return
      "\(means[0]) against \(means[1]) in \(labelCount > 1 ? "mean " : "")\(metric.onAnyTestSet.phrase(in: arm.source))"
  }

  /// Whether the tested difference deviates from the difference between the two arms' means. This happens if the paired
  /// test leaves out models that have no counterpart in the other arm.
  var omitsModels: Bool {
    guard let difference, let armMean, let referenceMean else { return false }
    return abs(armMean - referenceMean - difference.value) > 1e-9
  }

  /// A clause that says why the comparison is undecided, or `nil` if it is decided or its confidence interval already
  /// shows why.
  var doubt: String? {
    switch verdict.reason {
    case nil, .pending: nil
    case .noValues: "no models with a value can be compared"
    case .notSelected: "there is no verdict, since validation images have selected another value of the list"
    case .optimistic: "a verdict on the method needs an external test set, since a search has seen these images"
    case .lostModels: "excluded models may explain the result"
    case .upperBound: "an upper bound (≤) allows no verdict"
    case .unreliableMasks: "a failed check of the masks allows no verdict"
    case .emptyHeatmaps: "empty heatmaps explain the difference"
    case .fewModels where test?.modelVariance == nil || test?.difference.interval == nil:
      gainsFromSeeds ? "a verdict on the method needs more models" : "equal linear probes allow no test over models"
    case .fewModels, .fewPatients:
      patientsForEquivalence.map { count in
        """
        the interval is within the margin, but equivalence needs \(count) \(arm.unitNoun)s, and this metric rests on \
        \(Int((test?.effectiveCount ?? 0).rounded()))
        """
      }
        ?? (test?.p ?? 1 < significanceLevel
          ? "the difference is not significant after the correction for multiple comparisons" : nil)
    }
  }

  /// The verdict as a table states it.
  var verdictText: String { isBetterByConstruction ? "cannot see the border" : verdict.word }

  /// The verdict, in color if it is a measured “better” or “worse”.
  var verdictCell: RichText { isBetterByConstruction ? RichText(verdictText) : .verdict(verdict) }
}

extension ArmAnalysis {
  var quotedName: String { name.inQuotes }

  /// The name of the test set in captions.
  var testSetTitle: String { testSet.map { "external test set \($0.inQuotes)" } ?? "internal test set" }

  var style: ArmStyle { ArmStyle(index: legend.styleIndex) }

  /// Returns the arm's mean of a metric as text, preceded by "≤" if it is only an upper bound.
  func text(of metric: Metric) -> String {
    boundSign(of: metric) + metric.quantity.unit.text(mean(of: metric))
  }

  /// Returns "≤" and a space if the arm's value of a metric is only an upper bound, and otherwise an empty string.
  func boundSign(of metric: Metric) -> String { isUpperBound(metric) ? "≤\u{A0}" : "" }

  /// The size of the test set, such as "240 images of 226 patients".
  var sampleSize: String {
    let sets = included.uniqued { testSet == nil ? $0.trial.fold : nil }.compactMap { tested($0) }
    let count = scores(of: Metric(.testAccuracy, scope: testSet == nil ? [] : .external)).observationCount
    let patientCount = Set(sets.flatMap(\.outcomes.patients)).count
    return count.counted("image")
      + (patientCount > 0 && patientCount < count ? " of \(patientCount.counted(unitNoun))" : "")
  }

  /// The noun for the independent units in the test set: "patient", "image", or "case" if related images count as one.
  var unitNoun: String {
    guard let images = included.first.flatMap({ tested($0) })?.images else { return "image" }
    return !images.patientNames.isEmpty ? "patient" : !images.patients.isEmpty ? "case" : "image"
  }
}

extension [ArmAnalysis] {
  /// A sentence that names the arms whose models classify only the predicted region, so that their heatmaps lie inside
  /// that region by construction. `nil` if there are no such arms.
  var poolingNote: String? {
    let names = filter(\.hasModelsThatClassifyRegions).map(\.quotedName)
    guard !names.isEmpty else { return nil }
    return
      "The models of \(names.list("and")) classify only the predicted region, which by itself keeps their maps in it."
  }
}

extension TrialCounts {
  /// The exclusions as text, such as "3 below the accuracy threshold, 1 diverged".
  var exclusionSummary: String { Self.list(exclusions) }

  var outcomeSummary: String {
    let ofSearches = [(searched ?? 0, "only part of a search"), (pruned ?? 0, "pruned")]
    return Self.list(ofSearches + exclusions + [(pending, "pending"), (unreadable ?? 0, "unreadable")])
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
