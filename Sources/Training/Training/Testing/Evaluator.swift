import Attribution
import Kernels
import Models
import Networks
import Parallelism
import Studies

/// Computes the loss and accuracy of a network in training.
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

  /// The mean classification loss, the accuracy, and the logits of each image.
  package func validate(
    _ parameters: Parameters, _ input: ModelInput
  ) throws -> (loss: Double, accuracy: Double, logits: [Float]) {
    let images = input.images
    var lossSum: Double = 0
    var isCorrect: [Bool] = []
    var logits: [Float] = []
    try Prefetcher.forDefaultDevice.forEach(ImageBatch.ranges(images.count, size: Self.batchSize)) { batch in
      try input.load(Array(batch), channels: network.imageChannels)
    } body: { batch, loaded in
      if batch.lowerBound > 0, isCancelled() { throw CancellationError() }
      let outputs = try input.values(loaded).outputs(of: network, parameters)
      let classes = images.classIndices(batch)
      lossSum += Double(classificationLoss(logits: outputs.logits, classes: classes).scalar) * Double(batch.count)
      isCorrect += zip(outputs.predictedClasses, classes).map { $0 == $1 }
      logits += outputs.logits.array
    }
    try DefaultDevice.current?.throwPendingError()
    let loss = lossSum / Double(images.count)
    let accuracy = Double(isCorrect.count { $0 }) / Double(images.count)
    return (loss, accuracy, logits)
  }
}
