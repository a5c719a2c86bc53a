extension Arm {
  /// Sets the defaults that depend on the trained layers and on the number of training images.
  mutating func applyTrainingDefaults(imageCount: Int) {
    /// Returns the number of epochs in which a model sees about `total` images.
    func epochCount(forImages total: Int, in range: ClosedRange<Int>) -> Int {
      min(max(total / max(imageCount, 1), range.lowerBound), range.upperBound)
    }

    if trainsPretrainedHead {
      // These values were chosen on the features of eight datasets, listed in `pretrained.md`.
      learningRate = 2e-2
      epochs = epochCount(forImages: 20_000, in: 20...60)
      batchSize = 32
    } else if isPretrained {
      learningRate = 3e-4
      epochs = epochCount(forImages: 6_000, in: 3...10)
      batchSize = 16
    } else {
      learningRate = 1e-3
      epochs = epochCount(forImages: 15_000, in: 2...20)
      batchSize =
        switch imageCount {
        case ..<2000: 8
        case ..<10_000: 16
        default: 32
        }
    }
    let minStepsPerEpoch = 4
    batchSize = min(batchSize, max(imageCount / minStepsPerEpoch, 1))
  }
}
