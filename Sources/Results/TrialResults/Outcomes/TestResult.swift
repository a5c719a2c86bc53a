import Attribution
import Evaluation
import Foundation
import Statistics
import Studies

/// What a model did on each image of a test set, as it is stored. A `ModelTest` derives all figures from it.
///
/// Totals are stored only for what exceeds a message, and for what earlier releases have not stored by image.
package struct TestResult: Codable, Sendable, Equatable {
  package struct Validation: Codable, Sendable, Equatable {
    package let classes: [Int]
    package let logits: ClassLogits

    /// Takes the first of some observations, up to 20,000 logits; `nil` if there are none.
    package init?(_ decisions: [Decision], classes: [Int]) {
      let count = min(EditContext.maxSampleSize, 20_000 / (decisions.first?.logits.count ?? 1))
      guard let logits = ClassLogits(of: decisions.prefix(count).map(\.finite)) else { return nil }
      self.classes = Array(classes.prefix(count))
      self.logits = logits
    }

    package var outcomes: Outcomes {
      Outcomes(classCount: logits.classCount, trueClasses: classes, predictedClasses: classes, logits: logits.values)
    }
  }

  package var trueClasses: [Int]
  package var predictedClasses: [Int]

  /// The calibrated logits of the first images, or of all.
  package var logits: ClassLogits?

  /// The decisions on some validation images of different patients, whose gap between the classes is that of the
  /// training, whatever the test images are like; `nil` in a cross-validation, for a demo, and before version 6.
  package var validation: Validation?

  /// The rule that has turned the logits into classes.
  package var operatingPoint: OperatingPoint?

  /// The decision on the patient of each image; `nil` unless patients have names and several images.
  package var patientDecisions: PatientDecisions?

  /// The images of each group of a demo. The groups of a dataset are in its `TestImages`.
  package var groups: [String: [Int]] = [:]

  /// The loss and the metrics of the heatmaps of the first images, or of all, by `Metric.key`.
  package var measurements: [String: Measurements] = [:]

  /// The decisions on each version of the images that an `Edit` has made.
  package var versions: [String: EditedPredictions] = [:]

  /// The obstacles by `Edit.name`.
  package var obstacles: [String: Edit.Obstacle] = [:]

  /// The figures that do not follow from the rest, since it was too large to store, or is from an earlier release. They
  /// are keyed by a part of the images, such as `class NAME` or the empty text for all, and by `Metric.key`.
  package var totals: [String: [String: Estimate]] = [:]

  package init(trueClasses: [Int], predictedClasses: [Int]) {
    self.trueClasses = trueClasses
    self.predictedClasses = predictedClasses
  }

  /// - Parameter patients: the decision on the patient of each image; empty if there are none.
  package init(_ decisions: [Decision], patients: [Decision] = [], trueClasses: [Int]) {
    self.init(trueClasses: trueClasses, predictedClasses: decisions.map(\.classIndex))
    logits = ClassLogits(of: decisions)
    operatingPoint = decisions.first?.operatingPoint
    patientDecisions = PatientDecisions(patients)
  }

  package mutating func add(_ result: EditResult, of edit: String) {
    versions.merge(result.versions) { $0.followed(by: $1) }
    obstacles[edit] = result.obstacle
  }

  /// The check of the masks that has failed; `nil` if none has.
  package var failedMaskCheck: Edit.Obstacle? {
    obstacles[Edit.exchange.name].flatMap { $0.leavesUpperBound ? nil : $0 }
  }

  /// The wrong predictions whose logits are stored, by decreasing log-odds of the predicted class.
  package var mostConfidentErrors: [(image: Int, logOdds: Double)] {
    guard let logits else { return [] }
    let wrong = trueClasses.indices.prefix(logits.imageCount).filter { predictedClasses[$0] != trueClasses[$0] }
    let errors = wrong.map { (image: $0, logOdds: logOdds(logits: logits[$0])[predictedClasses[$0]]) }
    return errors.sorted { ($1.logOdds, $0.image) < ($0.logOdds, $1.image) }
  }
}

extension Metric {
  /// The name under which results store the metric. Those of earlier releases lack any underscore before a digit.
  package var key: String {
    name.split(separator: "_").reduce("") { $0 + ($0.isEmpty || $1.first?.isNumber == true ? "" : "_") + $1 }
  }
}

extension AttributionMethodKind {
  /// The key of the measurements that are 1 for each heatmap without a positive value, and 0 for the others.
  package var emptinessKey: String { "\(rawValue)_empty" }
}

extension [TrialRecord] {
  /// Returns the records without the accuracies on edited regions in each experiment in which a check of the masks has
  /// failed for any model. The masks are the same for all, but only a model that uses what they miss can show it.
  package func heedingMaskChecks() -> [TrialRecord] {
    let failures = compactMap { record in
      record.result?.test?.failedMaskCheck.map { (record.trial.experiment.name, $0) }
    }
    guard !failures.isEmpty else { return self }
    let reasons = Dictionary(failures) { first, second in first == .fewMasks ? second : first }
    return map { record in
      guard let reason = reasons[record.trial.experiment.name], var test = record.result?.test else { return record }
      test.obstacles[Edit.exchange.name] = test.failedMaskCheck ?? reason
      for quantity in Edit.exchange.quantities {
        test.versions[quantity.version ?? ""] = nil
        test.totals[""]?[quantity.rawValue] = nil
      }
      var withheld = record
      withheld.result?.test = test
      return withheld
    }
  }
}
