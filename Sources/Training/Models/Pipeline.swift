import Attribution
import Datasets
import Foundation
import Images
import Kernels
import Networks
import Statistics

/// The trained result that users deploy: one value that turns image files into decisions, like a `Pipeline` of
/// scikit-learn.
///
/// It prepares images as the training images were prepared, applies one or more trained models, and decides by the mean
/// of their calibrated logits.
package struct Pipeline: Codable, Sendable {
  package var preprocessing: Preprocessing

  /// The models, of which there is at least one.
  package internal(set) var models: [TrainedModel]

  /// Lines about what a user must know before they rely on the predictions.
  package var warnings: [String] = []

  package init(preprocessing: Preprocessing, models: [TrainedModel]) {
    self.preprocessing = preprocessing
    self.models = models
  }

  /// The images that any of the models has learned from.
  package var trainingImages: ImageHashes { ImageHashes(unionOf: models.map(\.trainingImages)) }

  /// The pipeline without the values by which single training and validation images could be recognized.
  package var withoutImageRecords: Pipeline {
    var pipeline = self
    for (index, model) in models.enumerated() {
      pipeline.models[index].trainingImages = model.trainingImages.withheld
      pipeline.models[index].rule = model.rule.withRoundedObservations
      pipeline.models[index].patientRule = model.patientRule?.withRoundedObservations
    }
    return pipeline
  }

  package var classes: [String] { preprocessing.format.classes }

  /// The rule for images. That for patients may differ.
  package var operatingPoint: OperatingPoint { OperatingPoint(meanOf: models.map(\.rule.operatingPoint)) }

  /// Whether all models classify patients.
  package var classifiesPatients: Bool { models.allSatisfy { $0.classifiesPatients(of: preprocessing.format) } }

  package var patientOperatingPoint: OperatingPoint {
    OperatingPoint(meanOf: models.map { ($0.patientRule ?? $0.rule).operatingPoint })
  }

  /// The positive one of two classes, and the probability above which it is predicted; `nil` for more classes.
  package var threshold: (className: String, probability: Double)? {
    let positiveClass = preprocessing.format.positiveClass
    return operatingPoint.threshold(ofClass: positiveClass).map { (classes[positiveClass], $0) }
  }

  /// Returns the pipeline with the thresholds for a sensitivity; `nil` unless all models can have them.
  package func withSensitivity(_ sensitivity: Double) -> Pipeline? {
    var pipeline = self
    pipeline.models = models.compactMap {
      $0.withSensitivity(sensitivity, positiveClass: preprocessing.format.positiveClass)
    }
    return pipeline.models.count == models.count ? pipeline : nil
  }

  /// The decisions of a pipeline on some images.
  package struct Decisions: Sendable {
    /// The decisions, one per image.
    package let images: [Decision]

    /// The decision on the patient of each image.
    package let patients: [Decision]

    /// How far each image is out-of-distribution; empty if the pipeline cannot tell. The first model says so for all,
    /// since the rate of false alarms is known for it, but not for a mean.
    package let oodLevels: [OODLevel]
  }

  /// Classifies prepared images and their patients.
  /// - Parameter inspect: receives each batch, its range among the images, and the decisions on it.
  /// - Throws: `NetworkError` if a network needs more memory than this machine has.
  package func decisions(
    for images: ImageDataset, inspect: (ImageBatch, Range<Int>, [Decision]) throws -> Void = { _, _, _ in }
  ) throws -> Decisions {
    try Self.decisions(of: [self], for: images) { try inspect($0, $1, $2[0]) }[0]
  }

  /// Does the same for several pipelines with one preprocessing, which share their frozen layers.
  package static func decisions(
    of pipelines: [Pipeline], for images: ImageDataset, inspect: (ImageBatch, Range<Int>, [[Decision]]) throws -> Void
  ) throws -> [Decisions] {
    let models = pipelines.flatMap(\.models)
    for fitted in models.flatMap(\.networks) {
      try fitted.network.requireMemory(imageCount: min(images.count, images.format.limited(ImageBatch.size)))
    }
    func means(_ byModel: [[Decision]]) -> [[Decision]] {
      var rest = byModel[...]
      return pipelines.map { Decision.means(of: $0.models.map { _ in rest.removeFirst() }) }
    }
    var oodLevels = pipelines.map { _ in [OODLevel]() }
    let all = try Predictions.all(of: models, for: BatchedImages(images)) { batch, range, byModel in
      for (index, pipeline) in pipelines.enumerated() {
        oodLevels[index] += try pipeline.models[0].oodLevels(in: batch)
      }
      try inspect(batch, range, means(byModel))
    }
    let byImage = means(all.map(\.images))
    let byPatient = images.hasPatients ? means(all.map(\.patients)) : byImage
    return pipelines.indices.map { Decisions(images: byImage[$0], patients: byPatient[$0], oodLevels: oodLevels[$0]) }
  }

  /// Returns a heatmap of the ensemble for each class in each request.
  /// - Parameter willExplain: receives the index of each image that a `ModelAgnosticMethod` begins, which takes long.
  package func heatmaps(_ requests: [HeatmapRequest], for batch: ImageBatch, willExplain: (Int) -> Void = { _ in })
    throws -> [[UpsampledMap?]]
  {
    try checkingDevice { try models.heatmaps(requests, for: batch, willExplain: willExplain) }
  }

  /// Returns the mean of the regions that the models find in each image; `nil` if they look for none.
  package func regions(in batch: ImageBatch) throws -> [RegionMap]? {
    let byModel = try checkingDevice { try models.compactMap { try $0.regions(in: batch) } }
    return byModel.isEmpty ? nil : (0..<batch.count).map { image in RegionMap(meanOf: byModel.map { $0[image] }) }
  }
}
