import Attribution
import Autodiff
import Images
import Kernels
import Mitigations
import Networks
import Studies

/// Evaluates a trained network: its predictions, its attribution maps, and its robustness.
package struct Tester {
  private let evaluator: Evaluator
  private let parameters: Parameters
  private let plan: EvaluationPlan
  private let generators: [HeatmapGenerator]

  package init(_ evaluator: Evaluator, _ parameters: Parameters, evaluation plan: EvaluationPlan) {
    let parameters = parameters.requiringGradients(for: [])
    self.evaluator = evaluator
    self.parameters = parameters
    self.plan = plan
    generators = plan.methods.map { HeatmapGenerator($0, network: evaluator.network, parameters: parameters) }
  }

  private var network: Network { evaluator.network }

  /// Images per class for tuning the thresholds of `Metric.Quantity.iou`.
  private static let thresholdImagesPerClass = 25

  /// - Parameter validation: the validation images, on which thresholds are tuned.
  package func run(_ input: ModelInput, validation: ModelInput, seed: UInt64) throws -> TrialResult {
    let images = input.originalImages
    let classes = input.images.format.classes
    var slowMethodTime = Stopwatch()
    let (thresholds, meanMapValues) = try tuneThresholds(validation, &slowMethodTime)
    var accumulators = [EvaluationAccumulator](repeating: EvaluationAccumulator(), count: classes.count)
    var imageMetrics: [AttributionMethodKind: ImageMetrics] = [:]
    var predictions: [Int] = []
    var logits: [Float] = []
    var probabilities: [Float] = []
    try evaluator.forEachBatch(input, parameters) { batch, outputs, predicted in
      predictions += predicted
      logits += outputs.logits.array
      probabilities += softmax(outputs.logits).array
      let losses = self.losses(outputs.logits, images.classIndices(batch))
      let mapsByMethod = maps(input, batch, outputs, predicted, &slowMethodTime)
      for (row, image) in batch.enumerated() {
        let trueClass = images.classIndices[image]
        let masks = ImageMasks(images, image: image)
        var evaluation = Evaluation(
          imageCount: 1, accuracy: predicted[row] == trueClass ? 1 : 0, loss: losses[row], mapMetrics: [:])
        for (method, heatmaps) in mapsByMethod {
          var metrics: [Metric.Quantity: Double]?
          if row < heatmaps.count {
            let heatmap = MaskedHeatmap(
              heatmaps[row], masks, iouThreshold: thresholds[method], meanValue: meanMapValues[method])
            metrics = self.metrics(of: heatmap, input, image, predictedClass: predicted[row], &slowMethodTime)
          }
          if let metrics { evaluation[method] = MapMetrics(metrics, isEmpty: heatmaps[row] == nil) }
          if image < ImageMetrics.maxImages { imageMetrics[method, default: ImageMetrics()].append(metrics) }
        }
        accumulators[trueClass].add(evaluation)
      }
    }
    var result = TrialResult(accumulators, classes: classes)
    result.iouThresholds = thresholds.mapValues(Double.init)
    result.imageMetrics = imageMetrics
    result.trueClasses = images.classIndices
    result.predictions = predictions
    let groups = images.groupNames
    result.predictionMetrics = PredictionMetrics(
      trueClasses: images.classIndices, predictedClasses: predictions, probabilities: probabilities, classes: classes,
      groups: groups)
    result.probabilities = ClassProbabilities(probabilities, classCount: network.classCount)
    result.slowMethodSeconds = plan.slowMethodImages > 0 ? slowMethodTime.seconds : nil
    result.markerInterventions = try markerInterventions(input, predictions)
    result.robustness = try robustness(input, logits, predictions, groups: groups, seed: seed)
    return result
  }

  /// Returns the test images that reports show, with their heatmaps.
  /// - Parameter result: that of `run` for the same input.
  func examples(of result: TrialResult, _ input: ModelInput) throws -> TrialExamples {
    let generator = HeatmapGenerator(.hirescam, network: network, parameters: parameters)
    return try TrialExamples(of: result, on: input.originalImages) { indices in
      let outputs = try input.outputs(of: network, parameters, indices)
      let classes = indices.map { result.predictions[$0] }
      let heatmaps = generator.maps(input.images, indices, outputs: outputs, classes: classes)
      return zip(heatmaps, indices).map { input.placingInOriginal($0, of: $1)?.pixels }
    }
  }

  /// Slow methods and metrics are computed only for the first images, which are balanced between the classes.
  private func isSlowMethodImage(_ image: Int) -> Bool {
    image < plan.slowMethodImages * network.classCount
  }

  /// For each method, the maps of the batch, or of its first images if the method is slow.
  private func maps(
    _ input: ModelInput, _ batch: Range<Int>, _ outputs: Network.Outputs, _ predicted: [Int],
    _ slowMethodTime: inout Stopwatch
  ) -> [(method: AttributionMethodKind, maps: [UpsampledMap?])] {
    let images = input.images
    return generators.map { generator in
      let isSlow = generator.kind.isSlow
      let mappedImages = batch.filter { !isSlow || isSlowMethodImage($0) }
      let classes = generator.kind.type.explainsTrueClass ? images.classIndices(batch) : predicted
      let maps = slowMethodTime.measure(if: isSlow) {
        generator.maps(images, mappedImages, outputs: outputs, classes: classes)
      }
      return (generator.kind, zip(maps, mappedImages).map(input.placingInOriginal))
    }
  }

  /// The metrics that are defined for the image.
  private func metrics(
    of heatmap: MaskedHeatmap, _ input: ModelInput, _ image: Int, predictedClass: Int,
    _ slowMethodTime: inout Stopwatch
  ) -> [Metric.Quantity: Double] {
    let metrics = heatmap.metrics()
    // Deleting pixels would change the crop, which the network alone cannot show.
    guard isSlowMethodImage(image), input.uncropped == nil else { return metrics }
    let images = input.images
    let explainer = Explainer(network, parameters)
    let channels = network.imageChannels
    let pixels = images.tensor([image], channels: channels)
      .reshaped([images.format.height, images.format.width, channels])
    var explained = heatmap
    explained.prediction = (pixels, { explainer.probabilities($0, of: predictedClass) })
    let slowMetrics = slowMethodTime.measure { explained.metrics(areSlow: true) }
    return metrics.merging(slowMetrics) { $1 }
  }

  /// For each method, the threshold with the highest mean intersection over union, and the mean map value.
  private func tuneThresholds(
    _ input: ModelInput, _ slowMethodTime: inout Stopwatch
  ) throws -> (thresholds: [AttributionMethodKind: Float], meanMapValues: [AttributionMethodKind: Float]) {
    var tuners: [AttributionMethodKind: ThresholdTuner] = [:]
    var means: [AttributionMethodKind: Mean] = [:]
    let maxImages = Self.thresholdImagesPerClass * network.classCount
    try evaluator.forEachBatch(input, parameters, maxImages: maxImages) { batch, outputs, predicted in
      let masks = batch.map { ImageMasks(input.originalImages, image: $0).inside }
      for (method, heatmaps) in maps(input, batch, outputs, predicted, &slowMethodTime) {
        for (map, mask) in zip(heatmaps, masks) {
          if let mask { tuners[method, default: ThresholdTuner()].add(map, region: mask) }
          if let map { means[method, default: Mean()].add(Double(map.pixels.reduce(0, +)) / Double(map.pixels.count)) }
        }
      }
    }
    return (tuners.compactMapValues { $0.best }, means.mapValues { Float($0.value) })
  }

  private func robustness(
    _ input: ModelInput, _ logits: [Float], _ predictions: [Int], groups: [String], seed: UInt64
  ) throws -> Robustness? {
    let images = input.originalImages
    var accuracies: [String: Mean] = [:]
    for (image, group) in groups.enumerated() {
      let name = "\(images.className(of: image)) \(group)"
      let isCorrect = predictions[image] == images.classIndices[image]
      accuracies[name, default: Mean()].add(isCorrect ? 1 : 0)
    }
    var robustness = Robustness(robustAccuracy: nil)
    let firstPass = input.uncropped?.locator
    if let test = RobustnessTest(evaluator, parameters, on: images, logits: logits, seed: seed, firstPass: firstPass) {
      robustness = plan.skipsRobustness == true ? Robustness(robustAccuracy: nil, doubt: .notTested) : try test.run()
    }
    robustness.accuracyByGroup = accuracies.mapValues(\.value)
    return robustness.accuracies.isEmpty && robustness.doubt == nil ? nil : robustness
  }

  /// - Parameter predictions: those for the unchanged images.
  private func markerInterventions(_ input: ModelInput, _ predictions: [Int]) throws -> MarkerInterventionResult? {
    let images = input.originalImages
    let model = ModelEnsemble(network: network, models: [parameters], firstPass: input.uncropped?.locator)
    guard images.markers != nil else { return nil }
    var outcomes: [MarkerIntervention: MarkerInterventionResult.Outcome] = [:]
    for intervention in MarkerIntervention.allCases {
      guard let changedImages = images.applying(intervention) else { continue }
      let interventions = RegionInterventions(model, images: changedImages, isCancelled: evaluator.isCancelled)
      let logits = try interventions.logits(of: Array(0..<changedImages.count), after: { _ in [] })[0]
      let newPredictions = logits.map(\.indexOfMaximum)
      let changed = newPredictions.indices.filter {
        changedImages.intensities.slice(changedImages.valueRange(of: $0))
          != images.intensities.slice(images.valueRange(of: $0))
      }
      let flippedCount = changed.count { newPredictions[$0] != predictions[$0] }
      let correctCount = newPredictions.indices.count { newPredictions[$0] == images.classIndices[$0] }
      outcomes[intervention] = MarkerInterventionResult.Outcome(
        accuracy: Double(correctCount) / Double(newPredictions.count),
        flipRate: changed.isEmpty ? nil : Double(flippedCount) / Double(changed.count))
    }
    return MarkerInterventionResult(outcomes: outcomes)
  }

  private func losses(_ logits: Tensor, _ classes: [Int]) -> [Double] {
    let values = logits.array
    let size = network.classCount
    // In main memory, since a device would take longer for so few numbers.
    return DefaultDevice.$current.withValue(nil) {
      classes.indices.map { row in
        let imageLogits = Tensor([1, size], Array(values[row * size..<(row + 1) * size]))
        return Double(evaluator.classificationLoss(logits: imageLogits, classes: [classes[row]]).scalar)
      }
    }
  }
}

private struct Stopwatch {
  private(set) var seconds = 0.0

  mutating func measure<Value>(if isMeasured: Bool = true, _ operation: () throws -> Value) rethrows -> Value {
    let start = ContinuousClock.now
    defer {
      if isMeasured { seconds += (ContinuousClock.now - start) / .seconds(1) }
    }
    return try operation()
  }
}
