import Attribution
import Autodiff
import Images
import Kernels
import Models
import Networks
import Statistics
import Studies
import TrialResults

/// Evaluates a trained model: its predictions, its attribution maps, and its robustness. The masks of the test images
/// serve these metrics only.
package struct Tester {
  private let model: TrainedModel
  private let classificationLoss: any ClassificationLoss
  private let plan: EvaluationPlan
  private let isCancelled: () -> Bool

  /// What the model shares with the other heads on its frozen layers; `nil` if it runs all layers itself.
  var shared: SharedEvaluation?

  /// The source of misleading regions; `nil` to measure no robust accuracy.
  var donors: RegionDonors?

  /// Receives the images on which the evaluation continues, such as `test images`.
  var willEvaluate: (_ images: String) -> Void = { _ in }

  package init(
    _ model: TrainedModel, classificationLoss: any ClassificationLoss, evaluation plan: EvaluationPlan,
    isCancelled: @escaping () -> Bool = { false }
  ) {
    self.model = model
    self.classificationLoss = classificationLoss
    self.plan = plan
    self.isCancelled = isCancelled
  }

  var classifier: EditedImageClassifier {
    EditedImageClassifier(models: [model], isCancelled: isCancelled, shared: shared)
  }

  /// Images per class for tuning the thresholds of `Metric.Quantity.iou`.
  static let thresholdImagesPerClass = 25

  /// - Parameter validation: the validation images, on which the thresholds of heatmaps are tuned.
  package func run(_ input: BatchedImages, validation: BatchedImages, seed: UInt64) throws -> TrialResult {
    let images = input.images
    let classes = images.format.classes
    var slowMethodTime = Stopwatch()
    let (thresholds, meanMapValues) = try tuneThresholds(validation, &slowMethodTime)
    willEvaluate("test images")
    var accumulators = [EvaluationAccumulator](repeating: EvaluationAccumulator(), count: classes.count)
    var imageMetrics: [AttributionMethodKind: ImageMetrics] = [:]
    var regions: [RegionMap] = []
    // A model that overflows on a test image stays a result. Otherwise, test images could change a search's winner.
    let predictions = try Predictions.all(of: [model], for: input) { batch, range, decisions in
      let predicted = decisions[0].map(\.finite.classIndex)
      let losses = losses(try model.observations(of: batch), images.classIndices(range))
      let mapsByMethod = try maps(batch, range, of: images, predicted, &slowMethodTime)
      regions += try model.regions(in: batch) ?? []
      for (row, image) in range.enumerated() {
        let trueClass = images.classIndices[image]
        let masks = ImageMasks(images, image: image)
        var evaluation = Evaluation(
          imageCount: 1, accuracy: predicted[row] == trueClass ? 1 : 0, loss: losses[row], mapMetrics: [:])
        for (method, heatmaps) in mapsByMethod {
          var metrics: [Metric.Quantity: Double]?
          if row < heatmaps.count {
            let heatmap = MaskedHeatmap(
              heatmaps[row], masks, iouThreshold: thresholds[method], meanValue: meanMapValues[method])
            metrics = self.metrics(of: heatmap, images, image, predictedClass: predicted[row], &slowMethodTime)
          }
          if let metrics { evaluation[method] = MapMetrics(metrics, isEmpty: heatmaps[row] == nil) }
          if image < ImageMetrics.maxImages { imageMetrics[method, default: ImageMetrics()].append(metrics) }
        }
        accumulators[trueClass].add(evaluation)
      }
    }[0].finite
    var result = TrialResult(accumulators, classes: classes)
    result.iouThresholds = thresholds.mapValues(Double.init)
    result.imageMetrics = imageMetrics
    result.slowMethodSeconds = plan.slowMethodImages > 0 ? slowMethodTime.seconds : nil
    result.regionOverlap = regions.isEmpty ? nil : RegionOverlap(regions, of: images)
    add(predictions, of: images, to: &result)
    result.variantResults = try variantResults(images, result.predictions)
    result.robustness = try robustness(images, predictions.images, seed: seed)
    return result
  }

  private func add(_ predictions: Predictions, of images: ImageDataset, to result: inout TrialResult) {
    result.trueClasses = images.classIndices
    result.predictions = predictions.images.map(\.classIndex)
    result.predictionMetrics = ClassifierPredictions(predictions.images, trueClasses: images.classIndices).map {
      PredictionMetrics($0, format: images.format, groups: images.groupNames, patients: images.patientIndices)
    }
    result.logits = ClassLogits(of: predictions.images)
    result.operatingPoint = model.rule.operatingPoint
    if model.classifiesPatients(of: images.format) { result.patientDecisions = PatientDecisions(predictions.patients) }
    result.hasPatientClassifier = model.hasPatientClassifier
  }

  /// Returns the test images that reports show, with their heatmaps and predicted regions.
  /// - Parameters:
  ///   - result: the result of `run` for the same input.
  ///   - localizer: the one that has completed the masks of the training images; `nil` for none.
  func examples(of result: TrialResult, _ input: BatchedImages, localizer: RegionLocalizer?) throws -> TrialExamples {
    var examples = try TrialExamples(of: result, on: input.images) { indices in
      let request = HeatmapRequest(.hirescam, classes: indices.map { result.predictions[$0] })
      return try model.heatmaps([request], for: input.batch(indices))[0].map { $0?.pixels }
    }
    let regions = try TrialExamples(regionsIn: input.images) { indices in
      let batch = input.batch(indices)
      return try model.regions(in: batch) ?? localizer?.maps(in: batch)
    }
    examples.append(regions)
    try examples.appendSlices(of: input, by: model)
    return examples
  }

  /// Slow methods and metrics are computed only for the first images, which are balanced between the classes.
  private func isSlowMethodImage(_ image: Int, of images: ImageDataset) -> Bool {
    image < plan.slowMethodImages * images.format.classes.count
  }

  /// Returns, for each method, the maps of the batch, or of its first images if the method is slow.
  private func maps(
    _ batch: ImageBatch, _ range: Range<Int>, of images: ImageDataset, _ predicted: [Int],
    _ slowMethodTime: inout Stopwatch
  ) throws -> [(method: AttributionMethodKind, maps: [UpsampledMap?])] {
    func maps(of methods: [AttributionMethodKind], count: Int) throws -> [(AttributionMethodKind, [UpsampledMap?])] {
      guard count > 0, !methods.isEmpty else { return methods.map { ($0, []) } }
      let requests = methods.map { method in
        let classes = method.type.explainsTrueClass ? images.classIndices(range) : predicted
        return HeatmapRequest(method, classes: Array(classes.prefix(count)))
      }
      return Array(zip(methods, try model.heatmaps(requests, for: batch)))
    }

    let slowCount = range.count { isSlowMethodImage($0, of: images) }
    let slow = try slowMethodTime.measure { try maps(of: plan.methods.filter(\.isSlow), count: slowCount) }
    return try maps(of: plan.methods.filter { !$0.isSlow }, count: range.count) + slow
  }

  /// The metrics that are defined for the image.
  private func metrics(
    of heatmap: MaskedHeatmap, _ images: ImageDataset, _ image: Int, predictedClass: Int,
    _ slowMethodTime: inout Stopwatch
  ) -> [Metric.Quantity: Double] {
    let metrics = heatmap.metrics()
    // Deleting pixels would change what a step does, which a network alone cannot show.
    guard isSlowMethodImage(image, of: images), let fitted = model.singleStageNetwork else { return metrics }
    let explainer = Explainer(fitted.network, fitted.parameters)
    let pixels = images.tensor([image], channels: fitted.network.imageChannels).reshaped(fitted.network.inputShape)
    var explained = heatmap
    explained.prediction = (pixels, { explainer.probabilities($0, of: predictedClass) })
    let slowMetrics = slowMethodTime.measure { explained.metrics(areSlow: true) }
    return metrics.merging(slowMetrics) { $1 }
  }

  /// Returns, for each method, the threshold with the highest mean intersection over union, and the mean map value.
  private func tuneThresholds(
    _ input: BatchedImages, _ slowMethodTime: inout Stopwatch
  ) throws -> (thresholds: [AttributionMethodKind: Float], meanMapValues: [AttributionMethodKind: Float]) {
    var tuners: [AttributionMethodKind: ThresholdTuner] = [:]
    var means: [AttributionMethodKind: Mean] = [:]
    let images = input.images
    try input.forEachBatch(maxImages: Self.thresholdImagesPerClass * images.format.classes.count) { batch, range in
      let predicted = try model.decisions(for: batch).map(\.classIndex)
      let masks = range.map { ImageMasks(images, image: $0).inside }
      for (method, heatmaps) in try maps(batch, range, of: images, predicted, &slowMethodTime) {
        for (map, mask) in zip(heatmaps, masks) {
          if let mask { tuners[method, default: ThresholdTuner()].add(map, region: mask) }
          if let map { means[method, default: Mean()].add(map.mean) }
        }
      }
    }
    return (tuners.compactMapValues { $0.best }, means.mapValues { Float($0.value) })
  }

  private func robustness(_ images: ImageDataset, _ decisions: [Decision], seed: UInt64) throws -> Robustness? {
    var accuracies: [String: Mean] = [:]
    for (image, group) in images.groupNames.enumerated() where !group.isEmpty {
      let name = "\(images.className(of: image)) \(group)"
      let isCorrect = decisions[image].classIndex == images.classIndices[image]
      accuracies[name, default: Mean()].add(isCorrect ? 1 : 0)
    }
    var robustness = Robustness(.undefined)
    if let donors, !plan.skipsRobustness {
      if let test = try RobustnessTest(classifier, on: images, donors: donors, seed: seed) {
        willEvaluate("test images with changed regions")
        robustness = try test.run()
      }
    } else if RobustnessTest.applies(to: images) {
      robustness = Robustness(.unreliable(.notTested))
    }
    robustness.accuracyByGroup = accuracies.mapValues(\.value)
    return robustness.accuracies.isEmpty && robustness.unreliability == nil ? nil : robustness
  }

  /// - Parameter predictions: the predictions for the unchanged images.
  private func variantResults(_ images: ImageDataset, _ predictions: [Int]) throws -> VariantResults? {
    guard let variants = images.variants, !plan.skipsVariants else { return nil }
    var outcomes: [ImageVariant: VariantResults.Outcome] = [:]
    for variant in variants.all {
      guard let changedImages = images.applying(variant) else { continue }
      willEvaluate("test images \(variant.title)")
      let decisions = try classifier.decisions(count: images.count) { image in
        changedImages.subset([image])
      }
      let newPredictions = decisions.map(\.classIndex)
      let changed = newPredictions.indices.filter {
        changedImages.intensities.slice(changedImages.valueRange(of: $0))
          != images.intensities.slice(images.valueRange(of: $0))
      }
      let flippedCount = changed.count { newPredictions[$0] != predictions[$0] }
      let correctCount = newPredictions.indices.count { newPredictions[$0] == images.classIndices[$0] }
      outcomes[variant] = VariantResults.Outcome(
        accuracy: Double(correctCount) / Double(newPredictions.count),
        flipRate: changed.isEmpty ? nil : Double(flippedCount) / Double(changed.count))
    }
    return VariantResults(outcomes: outcomes)
  }

  /// Returns the classification loss of the logits before their calibration, which is comparable to the training loss.
  private func losses(_ observations: [TrainedModel.Observation], _ classes: [Int]) -> [Double] {
    // The losses are computed in main memory, since a device would take longer for so few numbers.
    onCPU {
      zip(observations.map(\.logits), classes).map { logits, trueClass in
        let loss = classificationLoss(logits: Tensor([1, logits.count], logits), classes: [trueClass]).scalar
        return Double(loss.isFinite ? loss : .greatestFiniteMagnitude)
      }
    }
  }
}

private struct Stopwatch {
  private(set) var seconds = 0.0

  mutating func measure<Value>(_ operation: () throws -> Value) rethrows -> Value {
    let start = ContinuousClock.now
    defer { seconds += (ContinuousClock.now - start) / .seconds(1) }
    return try operation()
  }
}
