import Foundation
import Images
import Studies
import Training

/// Example images of each class, and heatmaps of each arm's `medianModel`: of one image per class and, with masks, of
/// those with the highest, median and lowest fraction inside the mask.
public struct ModelExamples: Sendable {
  public private(set) var images: [ExampleImage] = []
  public private(set) var maps: [ExampleMap] = []

  /// Warnings about weights and images that couldn't be read, one line each; their pictures are missing.
  public private(set) var warnings: [String] = []

  private static let imagesPerClass = 4

  /// Only studies without comparisons show errors.
  private static let maxErrors = 12

  /// - Parameter models: directory with `TRIAL/weights.safetensors` for each trained trial.
  public init(records: [TrialRecord], study: Study, models: URL) {
    for experiment in study.experiments {
      guard let trial = records.first(where: { $0.trial.experiment.name == experiment.name })?.trial else { continue }
      let dataset: ImageDataset
      do {
        dataset = try ImageSets(ImageSets.Source(of: trial)).test
      } catch {
        warnings.append("cannot read the images of experiment \(experiment.name): \(error)")
        continue
      }
      images += ExampleImage.samples(of: dataset, experiment: experiment.name, perClass: Self.imagesPerClass)
      // New pictures would not show the heatmaps that the stored metrics describe.
      for arm in experiment.arms where !experiment.isOutdated {
        guard let model = records.medianModel(experiment: experiment.name, arm: arm.name) else { continue }
        do {
          // Models of other folds were tested on other images.
          let dataset = model.trial.fold == trial.fold ? dataset : try ImageSets(ImageSets.Source(of: model.trial)).test
          let shown = dataset.firstOfEachClass + Self.rankedImages(model, in: dataset)
          maps += try Self.maps(of: model.trial, models, dataset, shown)
          if experiment.arms.count == 1 {
            let tested = records.included(experiment: experiment.name, arm: arm.name).modelsByFold
            maps += try Self.errors(of: tested, models)
          }
        } catch {
          warnings.append("\(error)")
        }
      }
    }
  }

  /// Heatmaps of the misclassified test images with the most probable predictions.
  /// - Parameter records: models that were tested on different images.
  private static func errors(of records: [TrialRecord], _ models: URL) throws -> [ExampleMap] {
    typealias Error = (model: Int, index: Int, predicted: Int, probability: Float)
    let datasets = try records.map { try ImageSets(ImageSets.Source(of: $0.trial)).test }
    let errors = zip(records, datasets).enumerated().flatMap { model, tested -> [Error] in
      let (record, dataset) = tested
      guard let result = record.result, result.predictions.count == dataset.count,
        let probabilities = result.probabilities
      else { return [] }
      return (0..<min(dataset.count, probabilities.imageCount)).compactMap { index in
        let predicted = result.predictions[index]
        return predicted == dataset.classIndices[index]
          ? nil : (model, index, predicted, Array(probabilities[index])[predicted])
      }
    }.sorted { ($1.probability, $0.model, $0.index) < ($0.probability, $1.model, $1.index) }.prefix(maxErrors)
    var maps: [Int: ArraySlice<ExampleMap>] = [:]
    for (model, errors) in Dictionary(grouping: errors, by: \.model) {
      let shown = errors.map { (index: $0.index, rank: nil as ExampleMap.Rank?) }
      maps[model] = try Self.maps(of: records[model].trial, models, datasets[model], shown)[...]
    }
    return errors.compactMap { error -> ExampleMap? in
      var map = maps[error.model]?.popFirst()
      let predictedClass = datasets[error.model].format.classes[error.predicted]
      map?.error = "\(predictedClass) \(NumberText.percent(Double(error.probability)))"
      return map
    }
  }

  /// The images with the largest, the median (lower of two) and the smallest fraction of the heatmap inside the mask.
  private static func rankedImages(
    _ model: TrialRecord, in dataset: ImageDataset
  ) -> [(index: Int, rank: ExampleMap.Rank?)] {
    let fractions = model.result?.imageMetrics[.hirescam]?.inside ?? []
    guard fractions.count == dataset.count else { return [] }
    let defined = fractions.enumerated()
      .compactMap { index, fraction in fraction.map { (fraction: $0, index: index) } }.filter { $0.fraction.isFinite }
    let order = defined.sorted { ($0.fraction, $0.index) < ($1.fraction, $1.index) }.map(\.index)
    guard let worst = order.first, let best = order.last else { return [] }
    return [(best, .best), (order[(order.count - 1) / 2], .median), (worst, .worst)]
  }

  /// HiResCAM heatmaps of the predicted class, as in the evaluation of the model.
  static func maps(
    of trial: Trial, _ models: URL, _ dataset: ImageDataset, _ shown: [(index: Int, rank: ExampleMap.Rank?)]
  ) throws -> [ExampleMap] {
    let weights = models.appending(path: trial.id).appending(path: TrialResult.weightsFileName)
    let explanations = try TrainedModel(trial, weights: weights)
      .explanations(of: dataset.subset(shown.map(\.index)), methods: [.hirescam])
    return zip(shown, explanations).map { item, explanation in
      ExampleMap(
        experiment: trial.experiment.name, arm: trial.arm.name, trialID: trial.id,
        className: dataset.className(of: item.index), format: dataset.format, pixels: dataset.bytes(of: item.index),
        mask: dataset.mask(of: item.index),
        map: explanation.map ?? [Float](repeating: 0, count: dataset.format.pixelsPerImage), rank: item.rank)
    }
  }
}

/// Heatmaps of individual models for the dashboard and TensorBoard: one test image of each class. Caches the images of
/// the last experiment.
package struct ModelMaps {
  package struct Map: Sendable {
    package let className: String

    /// `nil` if the heatmap is empty.
    package let fractionInside: Double?

    package let format: ImageFormat
    package let png: Data
  }

  private static let maxClasses = 8

  private var images: (source: ImageSets.Source, test: ImageDataset)?

  package init() {}

  package mutating func maps(of trial: Trial, models: URL) throws -> [Map] {
    let test = try testImages(of: trial)
    let shown = Array(test.firstOfEachClass.prefix(Self.maxClasses))
    return try ModelExamples.maps(of: trial, models, test, shown).map { example in
      Map(
        className: example.className, fractionInside: example.fractionInside, format: example.format,
        png: try ImageRenderer.outlinedOverlay(example))
    }
  }

  private mutating func testImages(of trial: Trial) throws -> ImageDataset {
    let source = ImageSets.Source(of: trial)
    if let images, images.source == source { return images.test }
    let test = try ImageSets(source).test
    images = (source, test)
    return test
  }
}

extension ImageDataset {
  fileprivate var firstOfEachClass: [(index: Int, rank: ExampleMap.Rank?)] {
    format.classes.indices.compactMap { classIndices.firstIndex(of: $0) }.map { ($0, nil) }
  }
}

extension ImageRenderer {
  /// PNG with the mask's outline in white.
  fileprivate static func outlinedOverlay(_ example: ExampleMap) throws -> Data {
    let format = example.format
    let mask = example.mask
    let isInside = format.membership(of: .inside)
    var pixels = blended(example.map, on: example.pixels, channels: format.channels)

    func isInsideMask(_ row: Int, _ column: Int) -> Bool {
      (0..<format.height).contains(row) && (0..<format.width).contains(column)
        && isInside[Int(mask[row * format.width + column])]
    }

    for row in 0..<format.height {
      for column in 0..<format.width where isInsideMask(row, column) {
        let neighbors = [(row - 1, column), (row + 1, column), (row, column - 1), (row, column + 1)]
        guard !neighbors.allSatisfy(isInsideMask) else { continue }
        let start = (row * format.width + column) * 3
        for index in start..<start + 3 {
          pixels[index] = 255
        }
      }
    }
    return try PNGWriter.encode(pixels, width: format.width, height: format.height, as: .rgb)
  }
}

extension Collection where Element == TrialRecord {
  /// Of the included models of an arm, those that were together tested on all images: in a cross-validation, the first
  /// model of each fold, otherwise the model with the median accuracy (lower of two).
  var modelsByFold: [TrialRecord] {
    let sorted = sorted { $0.trial.number < $1.trial.number }
    guard let count = sorted.first?.trial.experiment.source.foldCount else {
      return sorted.first.flatMap {
        medianModel(experiment: $0.trial.experiment.name, arm: $0.trial.arm.name, by: .testAccuracy)
      }.map { [$0] } ?? []
    }
    return (0..<count).compactMap { fold in sorted.first { $0.trial.fold == fold } }
  }
}

extension Sequence where Element == TrialRecord {
  /// The included model with the median fraction of its HiResCAM heatmap inside the mask or, without masks, with the
  /// median test accuracy (lower of two).
  public func medianModel(experiment: String, arm: String) -> TrialRecord? {
    medianModel(experiment: experiment, arm: arm, by: .hirescamInside)
      ?? medianModel(experiment: experiment, arm: arm, by: .testAccuracy)
  }

  fileprivate func medianModel(experiment: String, arm: String, by metric: Metric) -> TrialRecord? {
    let ranked = included(experiment: experiment, arm: arm)
      .compactMap { record in metric.value(of: record).map { (value: $0, record: record) } }
      .filter { $0.value.isFinite }.sorted { ($0.value, $0.record.trial.number) < ($1.value, $1.record.trial.number) }
    return ranked.isEmpty ? nil : ranked[(ranked.count - 1) / 2].record
  }
}
