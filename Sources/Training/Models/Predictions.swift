import Images
import Kernels
import Parallelism
import Statistics

/// A model's decisions on some images and on their patients.
package struct Predictions: Sendable {
  /// The decisions, one per image.
  package let images: [Decision]

  /// The decision on the patient of each image; empty unless `ImageDataset.hasPatients`.
  package let patients: [Decision]

  /// The predictions with equal probabilities for all classes wherever the logits have overflowed.
  package var finite: Predictions { Predictions(images: images.map(\.finite), patients: patients.map(\.finite)) }

  /// Runs some models on the same images, a batch at a time, so that they share their frozen layers and steps.
  /// - Parameter inspect: receives each batch, its range among the images, and each model's decisions on it.
  /// - Returns: the predictions of each model.
  package static func all(
    of models: [TrainedModel], for input: BatchedImages,
    inspect: (ImageBatch, Range<Int>, [[Decision]]) throws -> Void = { _, _, _ in }
  ) throws -> [Predictions] {
    var observations = models.map { _ in [TrainedModel.Observation]() }
    var decisions = models.map { _ in [Decision]() }
    try input.forEachBatch(for: models.flatMap(\.networks), needsGradients: true) { batch, range in
      for (index, model) in models.enumerated() {
        let new = try checkingDevice { try model.observations(of: batch) }
        decisions[index] += new.map { model.rule($0.logits) }
        if input.images.hasPatients { observations[index] += new }
      }
      try inspect(batch, range, decisions.map { Array($0[range]) })
    }
    let patients = input.images.hasPatients ? input.images.imagesByPatient : []
    return try models.enumerated().map { index, model in
      var byImage = patients.isEmpty ? [] : decisions[index]
      for members in patients {
        let decision = try checkingDevice { model.decision(forPatient: members.map { observations[index][$0] }) }
        for image in members {
          byImage[image] = decision
        }
      }
      return Predictions(images: decisions[index], patients: byImage)
    }
  }
}

/// Images that a model is applied to, a batch at a time.
package struct BatchedImages {
  package let images: ImageDataset

  /// Returns the stored outputs of frozen layers for the images at some indices.
  private let stored: ([Int]) -> (any StoredOutputs)?

  package let isCancelled: () -> Bool

  /// Returns what gives the stored outputs for a range of some edited copies; `nil` if nothing stores them.
  package var outputsOfEdited: (([ImageDataset]) -> (Range<Int>) -> any StoredOutputs)?

  package init(
    _ images: ImageDataset, isCancelled: @escaping () -> Bool = { false },
    stored: @escaping ([Int]) -> (any StoredOutputs)? = { _ in nil }
  ) {
    self.images = images
    self.isCancelled = isCancelled
    self.stored = stored
  }

  package func batch(_ indices: [Int]) -> ImageBatch {
    ImageBatch(images, indices, stored: stored(indices))
  }

  /// - Parameter needsGradients: whether `body` may compute heatmaps.
  /// - Throws: `CancellationError`, and the errors of `body` and of the device.
  package func forEachBatch(
    for networks: [FittedNetwork], needsGradients: Bool = false, maxImages: Int = .max,
    _ body: (ImageBatch, Range<Int>) throws -> Void
  ) throws {
    let size = ImageBatch.size(for: networks.map(\.network), needsGradients: needsGradients)
    let prefetcher = Prefetcher.forDefaultDevice
    try prefetcher.forEach(ImageBatch.ranges(min(images.count, maxImages), size: size)) { range in
      let batch = batch(Array(range))
      // A model with stored features needs no pixels, so that they are read ahead only by cores that are free.
      if prefetcher.threads > 0 { try batch.loadPixels() }
      return batch
    } body: { range, batch in
      if range.lowerBound > 0, isCancelled() { throw CancellationError() }
      try checkingDevice { try body(batch, range) }
    }
  }

  /// Returns a model's outputs for each image.
  package func observations(by model: TrainedModel) throws -> [TrainedModel.Observation] {
    var observations: [TrainedModel.Observation] = []
    try forEachBatch(for: model.networks) { batch, _ in observations += try model.observations(of: batch) }
    return observations
  }
}

extension [TrainedModel] {
  /// Returns the number of patients with an image of a view that a classifier of patients has not learned.
  package func countPatientsWithUnknownView(in images: ImageDataset) -> Int {
    guard images.hasPatients else { return 0 }
    return images.imagesByPatient.count { members in
      members.contains { image in
        !allSatisfy { $0.knowsView(among: images.viewNames.isEmpty ? [] : [images.viewNames[image]]) }
      }
    }
  }

  /// Returns a sentence if some images have a view that a classifier of patients has not learned; otherwise `nil`.
  package func missingViewsWarning(for images: ImageDataset) -> String? {
    Self.unknownViewWarning(patientCount: countPatientsWithUnknownView(in: images))
  }

  /// Returns `nil` for no patients.
  package static func unknownViewWarning(patientCount count: Int) -> String? {
    guard count > 0 else { return nil }
    return """
      \(count) of the patients have images of a view that a model was not trained on. In that model, such an image \
      does not count, unless its patient has no image of a known view. In the column `view`, spell the views as in the \
      study.
      """
  }
}
