import Attribution
import Images
import Mitigations
import Networks
import Studies

/// Computes the loss and accuracy of a network.
package struct Evaluator {
  let network: Network
  let classificationLoss: any ClassificationLoss
  let isCancelled: () -> Bool

  package init(
    network: Network, classificationLoss: any ClassificationLoss, isCancelled: @escaping () -> Bool = { false }
  ) {
    self.network = network
    self.classificationLoss = classificationLoss
    self.isCancelled = isCancelled
  }

  /// Needs no more memory than a training step.
  private static let batchSize = 20

  /// The mean classification loss, the accuracy, its mean over the classes, and the logits of each image.
  package func validate(
    _ parameters: Parameters, _ input: ModelInput
  ) throws -> (loss: Double, accuracy: Double, balancedAccuracy: Double, logits: [Float]) {
    let images = input.images
    var lossSum: Double = 0
    var isCorrect: [Bool] = []
    var logits: [Float] = []
    try forEachBatch(input, parameters) { batch, outputs, predictedClasses in
      let classes = images.classIndices(batch)
      lossSum += Double(classificationLoss(logits: outputs.logits, classes: classes).scalar) * Double(batch.count)
      isCorrect += zip(predictedClasses, classes).map { $0 == $1 }
      logits += outputs.logits.array
    }
    let loss = lossSum / Double(images.count)
    let accuracy = Double(isCorrect.count { $0 }) / Double(images.count)
    let balancedAccuracy = Studies.balancedAccuracy(isCorrect, classes: images.classIndices)
    return (loss, accuracy, balancedAccuracy, logits)
  }

  /// Calls `body` with the indices, the outputs and the predicted classes of each batch.
  func forEachBatch(
    _ input: ModelInput, _ parameters: Parameters, maxImages: Int = .max,
    _ body: (Range<Int>, Network.Outputs, [Int]) throws -> Void
  ) throws {
    for batch in Self.batchRanges(min(maxImages, input.images.count)) {
      if batch.lowerBound > 0, isCancelled() { throw TrialTrainer.Cancelled() }
      let outputs = try input.outputs(of: network, parameters, batch)
      try body(batch, outputs, outputs.predictedClasses)
    }
  }

  /// Returns the inputs of the network's head, a row for each version of each image.
  func headInputs(_ input: ModelInput, _ parameters: Parameters) throws -> [[Float]] {
    try Self.batchRanges(input.versionCount * input.images.count).flatMap { batch in
      if isCancelled() { throw TrialTrainer.Cancelled() }
      return try input.headInputs(of: network, parameters, batch)
    }
  }

  /// Returns the predicted region of each image; `nil` unless the model has a locator.
  func regionMaps(_ input: ModelInput, _ parameters: Parameters) throws -> [RegionMap]? {
    if let uncropped = input.uncropped { return uncropped.maps }
    guard network.regionLayerIndex != nil else { return nil }
    let layer = Network.regionLayer
    return try Self.batchRanges(input.images.count).flatMap { batch in
      if isCancelled() { throw TrialTrainer.Cancelled() }
      let outputs = try input.outputs(of: network, parameters, batch, layers: [layer])
      return RegionMap.all(in: outputs.activations(of: layer), geometry: outputs.mapGeometry(of: layer))
    }
  }

  static func batchRanges(_ count: Int) -> [Range<Int>] {
    stride(from: 0, to: count, by: batchSize).map { $0..<min(count, $0 + batchSize) }
  }
}
