import Datasets
import Foundation

/// The results of a study's models on an external test set: images that were used neither for training nor for any
/// decision.
package struct ExternalTest: Codable, Sendable, Equatable {
  package var name: String

  /// The location of the images, on which later models are tested too; `nil` in the files of earlier versions.
  package var dataset: ExternalDataset?

  /// By class.
  package var imageCounts: [String: Int]

  /// By trial ID.
  package var metrics: [String: PredictionMetrics]

  /// By experiment, since these may have different classes; `nil` in the files of earlier versions.
  package var predictions: [String: Predictions]?

  /// By trial ID, for the models that predict regions.
  package var regionOverlaps: [String: RegionOverlap]?

  /// By trial ID, for one model of each arm that predicts regions: see `TrialExamples.encoded(format:)`.
  package var regionExamples: [String: Data]?

  /// The predictions of an experiment's models.
  package struct Predictions: Codable, Sendable, Equatable {
    package var images: TestImages
    package var trueClasses: [Int]

    /// By trial ID.
    package var probabilities: [String: ClassProbabilities] = [:]

    /// By trial ID; see `TrialResult.patientProbabilities`.
    package var patientProbabilities: [String: ClassProbabilities]?

    package init(images: TestImages, trueClasses: [Int]) {
      self.images = images
      self.trueClasses = trueClasses
    }
  }

  package init(name: String) {
    self.name = name
    imageCounts = [:]
    metrics = [:]
    predictions = [:]
  }

  /// Adds the results of an experiment's models.
  /// - Parameter probabilities: by trial ID, images x classes.
  package mutating func add(
    _ probabilities: [String: [Float]], of experiment: Experiment, on images: TestImages, trueClasses: [Int]
  ) {
    let classes = experiment.source.format.classes
    var stored = Predictions(images: images, trueClasses: trueClasses)
    for (id, values) in probabilities {
      metrics[id] = PredictionMetrics(
        trueClasses: trueClasses, predictedClasses: values.predictedClasses(classCount: classes.count),
        probabilities: values, classes: classes, groups: [])
      stored.probabilities[id] = ClassProbabilities(values, classCount: classes.count)
    }
    predictions?[experiment.name] = stored
    let countsByClass = Dictionary(grouping: trueClasses) { classes[$0] }.mapValues(\.count)
    imageCounts.merge(countsByClass, uniquingKeysWith: max)
  }
}

extension [Float] {
  /// Returns the most probable class of each image, for probabilities of the shape images x classes.
  func predictedClasses(classCount: Int) -> [Int] {
    stride(from: 0, to: count, by: classCount).map { start in
      (0..<classCount).max { self[start + $0] < self[start + $1] } ?? 0
    }
  }
}
