import Datasets
import Foundation
import Images
import Models
import Statistics
import Studies

/// The stored decisions of a study's models on an external test set: images that were used neither for training nor for
/// any decision.
package struct ExternalTest: Codable, Sendable, Equatable {
  package var name: String

  /// The location of the images, on which later models are tested too.
  package var dataset: ExternalDataset

  /// The way in which the images were read for the first experiment; `nil` until they are read.
  package var choices: DataChoices?

  /// The number of images that count in the metrics, keyed by class name.
  package var imageCounts: [String: Int] = [:]

  /// The predictions, keyed by the experiment's name. They are stored per experiment because experiments may have
  /// different classes.
  package var predictions: [String: Predictions] = [:]

  /// The overlap of predicted regions and masks by trial ID, for the models that predict regions.
  package var regionOverlaps: [String: RegionOverlap] = [:]

  /// The encoded examples of predicted regions by trial ID, for one model of each arm that predicts regions; see
  /// `TrialExamples.encoded(format:)`.
  package var regionExamples: [String: Data] = [:]

  /// The `TrialResult.modelDigest` of each model that was tested, by trial ID.
  package var modelDigests: [String: String] = [:]

  /// The warnings about images that were left out, are excluded from the metrics, or may give misleading results; one
  /// warning per reason.
  package var warnings: [DatasetWarning] = []

  /// A line for each file that `--skip-damaged` has left out, with its problem.
  package var unusableFiles: [String] = []

  /// The predictions of an experiment's models.
  package struct Predictions: Codable, Sendable, Equatable {
    package var images: TestImages
    package var trueClasses: [Int]

    /// The calibrated logits of the images, by trial ID.
    package var logits: [String: ClassLogits] = [:]

    /// The decisions on the patients by trial ID; see `TestResult.patientDecisions`.
    package var patientDecisions: [String: PatientDecisions] = [:]

    /// The out-of-distribution level of each image, keyed by trial ID. Only models with out-of-distribution detection
    /// have an entry.
    package var oodLevels: [String: [OODLevel]] = [:]

    /// The indices of the images that are excluded from the metrics, for example because the models may have been
    /// trained on them or because they are duplicates.
    package var excludedImages: [Int] = []

    /// The `ImageDataset.fingerprint(of:)` of each image, or 0 if it is blank.
    package var fingerprints: [UInt64]

    package init(images: TestImages, trueClasses: [Int]) {
      self.images = images
      self.trueClasses = trueClasses
      fingerprints = Array(repeating: 0, count: trueClasses.count)
    }

    fileprivate func isValid(classCount: Int) -> Bool {
      let count = trueClasses.count
      let allLogits = Array(logits.values) + patientDecisions.values.map(\.logits)
      guard allLogits.allSatisfy({ $0.classCount == classCount && $0.imageCount <= count }),
        allLogits.allSatisfy({ $0.values.allSatisfy(\.isFinite) }),
        oodLevels.values.allSatisfy({ $0.count == count })
      else { return false }
      return images.isValid && images.files.count == count && fingerprints.count == count
        && trueClasses.allSatisfy((0..<classCount).contains) && excludedImages.allSatisfy(trueClasses.indices.contains)
    }

    /// The indices of the images that are not excluded.
    var includedImages: [Int] {
      let excluded = Set(excludedImages)
      return trueClasses.indices.filter { !excluded.contains($0) }
    }

    /// Returns the decisions of the ensemble of some models, as a `Pipeline` of these would make them; `nil` unless all
    /// were tested.
    func result(ofMeanOf records: [TrialRecord]) -> TestResult? {
      let ofImages = records.map { record -> [Decision] in
        guard let logits = logits[record.trial.id] else { return [] }
        let point = record.result?.test?.operatingPoint ?? OperatingPoint(classCount: logits.classCount)
        return Decision.all(logits: logits.values, classCount: logits.classCount, operatingPoint: point)
      }
      let ofPatients = records.map { patientDecisions[$0.trial.id]?.all ?? [] }
      let means = [ofImages, ofPatients].map { all in
        all.allSatisfy { $0.count == trueClasses.count } ? Decision.means(of: all) : []
      }
      return means[0].isEmpty ? nil : TestResult(means[0], patients: means[1], trueClasses: trueClasses)
    }

    /// Whether more than half of the models with out-of-distribution detection judge the included images, taken as a
    /// whole, to be out-of-distribution.
    package var isOutOfDistribution: Bool {
      let patients = Array(
        Dictionary(grouping: includedImages) { images.patients.isEmpty ? $0 : images.patients[$0] }.values)
      let count = oodLevels.values.count { DistributionShift($0, patients: patients).isOutOfDistribution }
      return 2 * count > oodLevels.count
    }
  }

  package init(name: String, dataset: ExternalDataset) {
    self.name = name
    self.dataset = dataset
  }

  /// Returns whether the stored arrays have consistent sizes and valid values, and match the classes of the study's
  /// experiments.
  package func isValid(in study: Study) -> Bool {
    let fractions = regionOverlaps.values.flatMap { [$0.dice, $0.missingFraction] }.compactMap(\.self)
    return imageCounts.values.allSatisfy((0...Int(Int32.max)).contains)
      && fractions.allSatisfy { fractionError($0) == nil }
      && study.experiments.allSatisfy {
        predictions[$0.name]?.isValid(classCount: $0.source.format.classes.count) ?? true
      }
  }

  /// Adds the results of an experiment's models.
  /// - Parameter records: their trials. Those without logits in `stored` are ignored.
  package mutating func add(_ stored: Predictions, of experiment: Experiment, records: [TrialRecord]) {
    for record in records where stored.logits[record.trial.id] != nil {
      modelDigests[record.trial.id] = record.result?.modelDigest
    }
    predictions[experiment.name] = stored
    let classes = experiment.source.format.classes
    let countsByClass = Dictionary(grouping: stored.includedImages) { classes[stored.trueClasses[$0]] }.mapValues(
      \.count)
    imageCounts.merge(countsByClass, uniquingKeysWith: max)
  }

  /// Keeps the results of the models that only an earlier test on the same images has, such as a former winner.
  package mutating func keepOtherModels(of earlier: ExternalTest) {
    for (name, old) in earlier.predictions {
      guard var new = predictions[name], new.images == old.images, new.fingerprints == old.fingerprints,
        new.trueClasses == old.trueClasses, new.excludedImages == old.excludedImages
      else { continue }
      for id in old.logits.keys where new.logits[id] == nil {
        new.logits[id] = old.logits[id]
        new.patientDecisions[id] = old.patientDecisions[id]
        new.oodLevels[id] = old.oodLevels[id]
        regionOverlaps[id] = earlier.regionOverlaps[id]
        modelDigests[id] = earlier.modelDigests[id]
      }
      predictions[name] = new
    }
  }

  /// Returns whether the model of a trial was tested.
  package func hasResults(of trial: Trial) -> Bool {
    predictions[trial.experiment.name]?.logits[trial.id] != nil
  }

  /// Returns whether the test set has predictions for an experiment, and at least one image that is not excluded.
  package func isEvidence(about experiment: String) -> Bool {
    predictions[experiment].map { $0.excludedImages.count < $0.trueClasses.count } ?? false
  }

  package var hasEvidence: Bool { predictions.keys.contains(where: isEvidence) }

  /// Removes the results of models that have been replaced since they were tested.
  package mutating func removeOutdatedResults(_ records: [TrialRecord]) {
    for record in records where modelDigests[record.trial.id] != record.result?.modelDigest {
      let id = record.trial.id
      regionOverlaps[id] = nil
      regionExamples[id] = nil
      modelDigests[id] = nil
      predictions[record.trial.experiment.name]?.logits[id] = nil
      predictions[record.trial.experiment.name]?.patientDecisions[id] = nil
      predictions[record.trial.experiment.name]?.oodLevels[id] = nil
    }
  }
}
