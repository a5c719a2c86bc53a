import Attribution
import Autodiff
import Evaluation
import Images
import Kernels
import Models
import Networks
import Statistics
import Studies
import TrialResults

/// Evaluates a trained model: its predictions and its attribution maps. The masks of the test images serve these
/// metrics only.
package struct Tester {
  private let model: TrainedModel
  private let classificationLoss: any ClassificationLoss
  private let plan: EvaluationPlan
  private let isCancelled: () -> Bool

  /// What the model shares with the other heads on its frozen layers; `nil` if it runs all layers itself.
  var shared: SharedEvaluation?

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

  package var classifier: EditedImageClassifier {
    EditedImageClassifier(models: [model], isCancelled: isCancelled, shared: shared)
  }

  /// Images per class for tuning the thresholds of `Metric.Quantity.iou`.
  static let thresholdImagesPerClass = 25

  /// - Parameter validation: the validation images, on which the thresholds of heatmaps are tuned.
  package func run(_ input: BatchedImages, validation: BatchedImages) throws -> TrialResult {
    let images = input.images
    var slowMethodTime = Stopwatch()
    let hasMasks = images.hasMask.contains(true) || validation.images.hasMask.contains(true)
    let (thresholds, meanMapValues) = hasMasks ? try tuneThresholds(validation, &slowMethodTime) : ([:], [:])
    willEvaluate("test images")
    var measurements: [String: [Float]] = [:]
    var regions: [RegionMap] = []

    func record(_ value: some BinaryFloatingPoint, as key: String, of image: Int) {
      measurements[key, default: Array(repeating: .nan, count: images.count)][image] = Float(value)
    }

    // A model that overflows on a test image stays a result. Otherwise, test images could change a search's winner.
    let predictions = try Predictions.all(of: [model], for: input) { batch, range, decisions in
      let predicted = decisions[0].map(\.finite.classIndex)
      for (image, loss) in zip(range, losses(try model.observations(of: batch), images.classIndices(range))) {
        record(loss, as: Metric(.testLoss).key, of: image)
      }
      let mapsByMethod = try maps(batch, range, of: images, predicted, &slowMethodTime)
      regions += try model.regions(in: batch) ?? []
      for (row, image) in range.enumerated() {
        let masks = ImageMasks(images, image: image)
        for (method, heatmaps) in mapsByMethod where row < heatmaps.count {
          let heatmap = MaskedHeatmap(
            heatmaps[row], masks, iouThreshold: thresholds[method], meanValue: meanMapValues[method])
          record(heatmaps[row] == nil ? 1.0 : 0, as: method.emptinessKey, of: image)
          for (quantity, value) in metrics(of: heatmap, images, image, predictedClass: predicted[row], &slowMethodTime)
          {
            record(value, as: Metric(method, quantity).key, of: image)
          }
        }
      }
    }[0].finite
    let patients = model.classifiesPatients(of: images.format) ? predictions.patients : []
    var test = TestResult(predictions.images, patients: patients, trueClasses: images.classIndices)
    test.measurements = measurements.mapValues(Measurements.init)
    let isDemo = images.names.isEmpty
    let groups = isDemo ? images.groupNames : []
    test.groups = Dictionary(grouping: groups.indices) { groups[$0] }.filter { !$0.key.isEmpty }
    var result = TrialResult(
      test: ModelTest(test, on: isDemo ? nil : TestImages(images), format: images.format).limitedResult)
    result.iouThresholds = thresholds.mapValues(Double.init)
    result.slowMethodSeconds = plan.slowMethodImages > 0 ? slowMethodTime.seconds : nil
    result.regionOverlap = regions.isEmpty ? nil : RegionOverlap(regions, of: images)
    result.hasPatientClassifier = model.hasPatientClassifier
    return result
  }

  /// Returns the test images that reports show, with their heatmaps and predicted regions.
  /// - Parameters:
  ///   - result: the result of `run` for the same input.
  ///   - localizer: the one that has completed the masks of the training images; `nil` for none.
  func examples(of result: TestResult, _ input: BatchedImages, localizer: RegionLocalizer?) throws -> TrialExamples {
    var examples = try TrialExamples(of: result, on: input.images) { indices in
      try input.images.format.batches(of: indices.count).flatMap { range in
        let request = HeatmapRequest(.hirescam, classes: indices[range].map { result.predictedClasses[$0] })
        return try model.heatmaps([request], for: input.batch(Array(indices[range])))[0].map { $0?.pixels }
      }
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
    func probabilities(of edited: Tensor) -> [Double] {
      images.format.batches(of: edited.shape[0]).flatMap {
        explainer.probabilities(edited.sliced($0, axis: 0), of: predictedClass)
      }
    }
    explained.prediction = (pixels, probabilities)
    let slowMetrics = slowMethodTime.measure { explained.metrics(areSlow: true) }
    return metrics.merging(slowMetrics) { $1 }
  }

  /// Returns, for each method, the threshold with the highest mean intersection over union, and the mean map value.
  private func tuneThresholds(
    _ input: BatchedImages, _ slowMethodTime: inout Stopwatch
  ) throws -> (thresholds: [AttributionMethodKind: Float], meanMapValues: [AttributionMethodKind: Float]) {
    var tuners: [AttributionMethodKind: ThresholdTuner] = [:]
    var means: [AttributionMethodKind: [Double]] = [:]
    let images = input.images
    let count = Self.thresholdImagesPerClass * images.format.classes.count
    try input.forEachBatch(for: model.networks, needsGradients: true, maxImages: count) { batch, range in
      let predicted = try model.decisions(for: batch).map(\.classIndex)
      let masks = range.map { ImageMasks(images, image: $0).inside }
      for (method, heatmaps) in try maps(batch, range, of: images, predicted, &slowMethodTime) {
        for (map, mask) in zip(heatmaps, masks) {
          if let mask { tuners[method, default: ThresholdTuner()].add(map, region: mask) }
          if let map { means[method, default: []].append(map.mean) }
        }
      }
    }
    return (tuners.compactMapValues { $0.best }, means.compactMapValues { $0.mean.map(Float.init) })
  }

  /// Returns the classification loss of the logits before their calibration, which is comparable to the training loss.
  private func losses(_ observations: [TrainedModel.Observation], _ classes: [Int]) -> [Float] {
    // The losses are computed in main memory, since a device would take longer for so few numbers.
    onCPU {
      zip(observations.map(\.logits), classes).map { logits, trueClass in
        let loss = classificationLoss(logits: Tensor([1, logits.count], logits), classes: [trueClass]).scalar
        return loss.isFinite ? loss : .greatestFiniteMagnitude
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
