import Autodiff
import Images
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

  /// The mean classification loss, the accuracy, and the logits of each image.
  package func validate(
    _ parameters: Parameters, _ input: ModelInput
  ) throws -> (loss: Double, accuracy: Double, logits: [Float]) {
    let logits = try logits(parameters, input)
    let (loss, accuracy) = score(logits, of: input.images)
    return (loss, accuracy, logits)
  }

  private func batches(of images: ImageDataset) -> [Range<Int>] {
    ImageBatch.ranges(images.count, size: ImageBatch.size(for: [network], minimum: 20))
  }

  func logits(_ parameters: Parameters, _ input: ModelInput) throws -> [Float] {
    var outputs: [Tensor] = []
    try Prefetcher.forDefaultDevice.forEach(batches(of: input.images)) { batch in
      try input.load(Array(batch), channels: network.imageChannels)
    } body: { batch, loaded in
      if batch.lowerBound > 0, isCancelled() { throw CancellationError() }
      outputs.append(try input.values(loaded).outputs(of: network, parameters).logits.detached)
    }
    // A device is read only once, so that it always has the next batch.
    let buffers = outputs.map(\.buffer)
    return try checkingDevice { Indexing.concatenate(buffers, rowLengths: buffers.map(\.count)).array }
  }

  func score(_ logits: [Float], of images: ImageDataset) -> (loss: Double, accuracy: Double) {
    let batches = batches(of: images)
    var lossSum: Double = 0
    var isCorrect: [Bool] = []
    onCPU {
      let classCount = network.classCount
      for batch in batches {
        let rows = Tensor(
          [batch.count, classCount], Array(logits[batch.lowerBound * classCount..<batch.upperBound * classCount]))
        let classes = images.classIndices(batch)
        lossSum += Double(classificationLoss(logits: rows, classes: classes).scalar) * Double(batch.count)
        isCorrect += zip(rows.indicesOfRowMaxima.values, classes).map { $0 % classCount == $1 }
      }
    }
    let loss = lossSum / Double(images.count)
    let accuracy = Double(isCorrect.count { $0 }) / Double(images.count)
    return (loss, accuracy)
  }
}
