import Processes

/// The allowed ranges of numbers in study files, and in trials received from another machine.
enum StudyLimits {
  static let epochs = 1...10_000
  static let delayEpochs = 0...epochs.upperBound
  static let imageCount = 1...100_000_000
  static let equivalenceMargin = 0.001...0.5
  static let batchSize = 1...1024
  static let mitigationWeight = 0...1e6
  static let stepSize = 0.0...10

  /// The learning rates with which training in single precision makes progress.
  static let learningRate = 1e-12...10.0

  /// The range of the maximum rotation of the hue, as a fraction of the color circle.
  static let hue = 0...0.5

  /// The range of the maximum shift, as a fraction of an image's side.
  static let shift = 0...0.5

  /// The range of the maximum rotation, in degrees.
  static let rotation = 0...180.0

  static let fraction = 0...1.0
  static let weightDecay = 0...1000.0
  static let gradientNorm = 0...1e6

  /// The maximum number of combinations of an arm's grid values or categorical values. A study file that exceeds the
  /// limit probably has a mistake.
  static let maxCombinations = InputLimit.combinations.value
}
