import Attribution
import Autodiff
import Networks

/// A path from a prepared image to logits: steps that change the image, then a network. A model averages the logits of
/// its branches. Most models have one, without steps.
package struct Branch: Codable, Sendable {
  package let steps: [AnyImageStep]
  package let network: FittedNetwork

  /// The classifier of patients; `nil` if the logits of a patient are the mean of their images' logits.
  package var patientClassifier: PatientClassifier?

  package init(steps: [any ImageStep] = [], network: FittedNetwork) {
    self.steps = steps.map(AnyImageStep.init)
    self.network = network
  }

  /// The logits and the input of the head that the branch computes for one image.
  struct Output: Sendable {
    let logits: [Float]

    /// The input of the head; empty unless the image has a patient with other images, and the head takes a vector.
    let headInput: [Float]
  }

  func outputs(for batch: ImageBatch) throws -> [Output] {
    let headInputs = try applyingSteps(to: batch).output(of: network.headInputIndex, in: network)
    let logits = network.network.forwardFromHeadInput(headInputs, network.parameters).logits
    let rows = logits.array.rows(ofLength: logits.shape[1])
    guard headInputs.shape.rank == 2, try batch.images()[0].hasPatients else {
      return rows.map { Output(logits: $0, headInput: []) }
    }
    return zip(rows, headInputs.array.rows(ofLength: headInputs.shape[1])).map(Output.init)
  }

  /// Returns a heatmap for each class in each request, at its position in the image; `nil` for a map without a positive
  /// value.
  func heatmaps(_ requests: [HeatmapRequest], for batch: ImageBatch) throws -> [[UpsampledMap?]] {
    guard !requests.isEmpty else { return [] }
    let input = applyingSteps(to: batch)
    let parameters = network.parameters
    let outputs = network.network.forwardFromFeatures(
      try input.output(of: network.featureLayerIndex, in: network), parameters)
    let changes = try changes(to: batch)
    return try requests.map { request in
      let maps = try request.maps(of: network.network, parameters, outputs: outputs) {
        try input.pixels(for: network.network, count: request.classes.count)
      }
      return maps.enumerated().map { image, map in
        changes.reversed().reduce(map) { $0?.changing($1[image].placingHeatmap) }
      }
    }
  }

  /// Returns the region that the branch finds in each image; `nil` if it looks for none.
  func regions(in batch: ImageBatch) throws -> [RegionMap]? {
    guard let first = steps.first else { return try RegionLocalizer(in: network)?.maps(in: batch) }
    let regions = try batch.changes(by: first.base).compactMap(\.region)
    return regions.isEmpty ? nil : regions
  }

  /// All networks that the branch runs.
  var networks: [FittedNetwork] { steps.flatMap(\.base.networks) + [network] }

  /// Each step keeps its images in memory, and computes them by a call to the step before it.
  private static let maxStepCount = 4

  /// Whether the branch, which may come from a file, gives a logit per class.
  func isValid(classCount: Int) -> Bool {
    steps.count <= Self.maxStepCount && network.network.layers.last?.shape == [classCount]
      && patientClassifier?.fits(network.network) != false
  }

  /// Returns the batch after all steps of the branch, which is the input of the network.
  private func applyingSteps(to batch: ImageBatch) -> ImageBatch {
    steps.reduce(batch) { $0.applying($1.base) }
  }

  /// Returns the result of each step for each image.
  private func changes(to batch: ImageBatch) throws -> [[ChangedImage]] {
    var current = batch
    return try steps.map { step in
      defer { current = current.applying(step.base) }
      return try current.changes(by: step.base)
    }
  }
}

extension [Float] {
  package func rows(ofLength length: Int) -> [[Float]] {
    stride(from: 0, to: count, by: length).map { Array(self[$0..<$0 + length]) }
  }

  /// Creates the mean of some rows of equal length, of which there is at least one.
  /// - Parameter weights: one per row, not negative; `nil` for equal weights, which are also used if all are 0.
  package init(meanOf rows: [[Float]], weights: [Float]? = nil) {
    let weights = weights.flatMap { $0.reduce(0, +) > 0 ? $0 : nil } ?? rows.map { _ in 1 }
    let total = weights.reduce(0, +)
    self.init(repeating: 0, count: rows[0].count)
    for (row, weight) in zip(rows, weights) {
      for index in indices {
        self[index] += row[index] * (weight / total)
      }
    }
  }
}
