import Datasets
import Evaluation
import Files
import Foundation
import Images
import Models
import Statistics
import Studies

/// A few test images with the HiResCAM heatmaps of one model for its predicted classes. The worker saves them beside
/// the weights, so that a report needs neither the model nor the dataset. They have the `ImageFormat.shown` size.
package struct TrialExamples: Sendable, Equatable {
  package static let fileName = "examples.json"

  /// The reason why an image is shown.
  package enum Role: String, Codable, Sendable {
    /// One of the first test images of its class. These images are the same for all models of a fold, so that their
    /// heatmaps can be compared.
    case common

    /// A copy of a `common` or `error` example whose heatmap was computed by hierarchical occlusion. These copies are
    /// added when the study has ended, and only for the examples that a report shows.
    case occlusion

    /// The image with the largest, the median or the smallest fraction of its heatmap inside the mask.
    case best, median, worst

    /// One of the wrong predictions with the highest probability.
    case error

    /// One of the `common` images, shown with the localizer's output. Its heatmap holds each pixel's probability of
    /// being in the predicted region, and its mask is 255 in the relevant region and 0 elsewhere.
    case region

    /// An image of the swap test, which has neither mask nor heatmap.
    case swap

    /// One of the slices that count most for the prediction for a patient, which its heatmap explains.
    case slice
  }

  /// The meaning of a slice for the prediction for its patient.
  package struct SliceLabel: Codable, Sendable, Equatable {
    /// The index of the patient's first test image.
    package let patient: Int

    package let trueClass: Int
    package let predictedClass: Int

    /// The slice's fraction of the `SliceEvidence` for the predicted class.
    package let evidence: Float
  }

  package struct Example: Sendable, Equatable {
    package let role: Role

    /// The index among the test images.
    package let image: Int

    /// The label; `nil` unless the role is `swap`.
    package var swap: SwapExample.Label?

    /// The label; `nil` unless the role is `slice`.
    package var slice: SliceLabel?

    /// The image in 8 bits, height x width x channels.
    package let pixels: [UInt8]

    /// The mask values, height x width.
    package let mask: [UInt8]

    /// Whether the image has a mask. Otherwise, `mask` is 0 everywhere.
    package let hasMask: Bool

    /// The heatmap, height x width, from 0 to 1.
    package let heatmap: [Float]
  }

  package private(set) var examples: [Example]

  /// The maximum number of classes that get an example with the role `common`.
  private static let maxCommonCount = 8

  /// The minimum number of examples with the role `common`, which a report shows side by side for all arms. If there
  /// are few classes, each class gets several examples.
  package static let minCommonCount = 4

  package static let maxErrorCount = 8

  /// The number of slices that are shown for each of `minCommonCount` patients.
  package static let slicesPerPatient = 3

  private static func maxCount(for format: ImageFormat) -> Int {
    let sliceCount = format.hasVolumes ? slicesPerPatient * minCommonCount : 0
    return maxCommonCount + 3 + 2 * (maxErrorCount + minCommonCount) + 3 * SwapTest.exampleCount + sliceCount
  }

  /// Chooses the examples of a tested model.
  /// - Parameter heatmaps: takes indices of test images, and returns a heatmap for each index, or `nil` for a map
  ///   without a positive value.
  package init(of result: TestResult, on images: ImageDataset, heatmaps: ([Int]) throws -> [[Float]?]) rethrows {
    let chosen =
      Self.commonImages(images).map { (Role.common, $0) } + Self.rankedImages(result)
      + result.mostConfidentErrors.prefix(Self.maxErrorCount).map { (Role.error, $0.image) }
    try self.init(chosen, in: images, heatmaps: heatmaps)
  }

  /// Creates the examples of some test images.
  package init(_ chosen: [(Role, Int)], in images: ImageDataset, heatmaps: ([Int]) throws -> [[Float]?]) rethrows {
    examples = zip(chosen, try heatmaps(chosen.map(\.1))).map { Example($0.0, image: $0.1, in: images, heatmap: $1) }
  }

  /// Creates examples of predicted regions.
  /// - Parameter regions: takes indices of images, and returns the predicted region of each image, or `nil` if the
  ///   model does not predict regions.
  package init(regionsIn images: ImageDataset, regions: ([Int]) throws -> [RegionMap]?) rethrows {
    let chosen = Array(Self.commonImages(images).prefix(Self.minCommonCount))
    examples = zip(chosen, try regions(chosen) ?? []).map { image, map in
      let mask: [UInt8] = images.mask(of: .inside, image: image).map { $0 && images.hasMask[image] ? 255 : 0 }
      return Example(.region, image: image, in: images, mask: mask, heatmap: map.probabilities)
    }
  }

  /// Adds a map by occlusion for each of some test images, which must be among the examples.
  /// - Parameter heatmaps: takes indices of test images, and returns an occlusion map for each index, or `nil` for a
  ///   map without a positive value.
  package mutating func appendOcclusionMaps(
    of images: [Int], format: ImageFormat, _ heatmaps: ([Int]) throws -> [[Float]?]
  ) rethrows {
    let shown = Set(images).sorted().compactMap { image in examples.first { $0.image == image } }
    examples += zip(shown, try heatmaps(shown.map(\.image))).map { example, heatmap in
      Example(
        role: .occlusion, image: example.image, pixels: example.pixels, mask: example.mask, hasMask: example.hasMask,
        heatmap: heatmap.map(format.shown(map:)) ?? example.heatmap.map { _ in 0 })
    }
  }

  /// Adds the slices that count most for the first patients of each class; nothing unless patients have volumes and a
  /// class each.
  package mutating func appendSlices(of input: BatchedImages, by model: TrainedModel) throws {
    let images = input.images
    guard images.format.hasVolumes, images.hasPatientClasses, model.classifiesPatients(of: images.format) else {
      return
    }
    let patients = images.imagesByPatient.sorted { $0[0] < $1[0] }
    let byClass = images.format.classes.indices.map { label in
      patients.indices.filter { images.classIndices[patients[$0][0]] == label }
    }
    for slices in ImageOrder.interleaved(byClass).prefix(Self.minCommonCount).map({ patients[$0] }) {
      let evidence = try SliceEvidence(of: [model], in: input, slices: slices)
      let ranked = zip(slices, evidence.fractions(for: evidence.predictedClass)).sorted { $0.1 > $1.1 }
      for (image, fraction) in ranked.prefix(Self.slicesPerPatient) where fraction > 0 {
        let request = HeatmapRequest(.hirescam, classes: [evidence.predictedClass])
        let heatmap = try model.heatmaps([request], for: input.batch([image]))[0][0]?.pixels
        let label = SliceLabel(
          patient: slices[0], trueClass: images.classIndices[image], predictedClass: evidence.predictedClass,
          evidence: fraction)
        examples.append(Example(.slice, image: image, in: images, slice: label, heatmap: heatmap))
      }
    }
  }

  package mutating func append(_ other: TrialExamples) {
    examples += other.examples
  }

  package mutating func append(_ swaps: [SwapExample]) {
    examples += swaps.map { swap in
      let format = swap.edited.format
      let count = format.shown.pixelsPerImage
      return Example(
        role: .swap, image: swap.image, swap: swap.label, pixels: format.shown(pixels: swap.edited.bytes(of: 0)),
        mask: Array(repeating: 0, count: count), hasMask: false, heatmap: Array(repeating: 0, count: count))
    }
  }

  /// The first images of each class, preferably those with a mask. The choice does not depend on the model.
  private static func commonImages(_ images: ImageDataset) -> [Int] {
    let classes = images.format.classes.indices.prefix(maxCommonCount)
    let countPerClass = max(minCommonCount / classes.count, 1)
    return classes.flatMap { classIndex in
      let members = (0..<images.count).filter { images.classIndices[$0] == classIndex }
      let masked = members.filter { images.hasMask[$0] }
      return (masked.isEmpty ? members : masked).prefix(countPerClass)
    }
  }

  private static func rankedImages(_ result: TestResult) -> [(Role, Int)] {
    let fractions = result.measurements[Metric.hirescamInside.key]?.values ?? []
    let defined = fractions.enumerated().map { (fraction: $1, image: $0) }
    let order = defined.filter(\.fraction.isFinite).sorted { $0 < $1 }.map(\.image)
    guard let worst = order.first, let best = order.last else { return [] }
    return [(.best, best), (.median, order[(order.count - 1) / 2]), (.worst, worst)]
  }

  private struct Stored: Codable {
    let role: Role
    let image: Int
    let swap: SwapExample.Label?
    let slice: SliceLabel?
    let pixels: CompressedBytes
    let mask: CompressedBytes
    let hasMask: Bool

    /// The square roots of the heatmap's values, in 8 bits. Square roots preserve the many small values, which together
    /// make up a relevant part of the heatmap's sum.
    let heatmap: CompressedBytes
  }

  /// Returns the maximum size of an examples file in bytes. It allows for compression to enlarge the data slightly, and
  /// for Base64 to add a third.
  package static func maxFileSize(for format: ImageFormat) -> Int {
    maxCount(for: format) * ((format.shown.valuesPerImage + 2 * format.shown.pixelsPerImage) * 3 / 2 + 500)
  }

  /// Reads the examples of a trial, which may come from another machine.
  /// - Throws: `HeatsweepError` if the file is missing, damaged, or for other images.
  package init(contentsOf url: URL, of trial: Trial) throws {
    guard let data = try? Data(contentsOf: url) else { throw HeatsweepError("\(url.path): cannot read the file") }
    try self.init(
      encoded: data, name: url.path, format: trial.experiment.source.format, imageCount: trial.experiment.images.test)
  }

  /// Decodes the result of `encoded(format:)`.
  /// - Parameter name: the file, for the error message.
  /// - Throws: `HeatsweepError` if the data are damaged, or for other images.
  package init(encoded data: Data, name: String, format: ImageFormat, imageCount: Int) throws {
    let format = format.shown
    let damaged = HeatsweepError("\(name): the file is damaged")
    guard let stored = try? JSONDecoder().decode([Stored].self, from: data), stored.count <= Self.maxCount(for: format)
    else {
      throw damaged
    }
    examples = try stored.map { example in
      guard (0..<imageCount).contains(example.image),
        example.swap?.classes.allSatisfy(format.classes.indices.contains) != false,
        example.slice.map({ [$0.trueClass, $0.predictedClass] })?.allSatisfy(format.classes.indices.contains) != false,
        let pixels = example.pixels.bytes(count: format.valuesPerImage, channels: format.channels),
        let mask = example.mask.bytes(count: format.pixelsPerImage),
        let roots = example.heatmap.bytes(count: format.pixelsPerImage)
      else { throw damaged }
      return Example(
        role: example.role, image: example.image, swap: example.swap, slice: example.slice, pixels: pixels, mask: mask,
        hasMask: example.hasMask,
        heatmap: roots.squaredFractions)
    }
  }

  package func write(to url: URL, format: ImageFormat) throws {
    try DurableFile.write(try encoded(format: format), to: url.path)
  }

  /// Returns the examples as JSON, with compressed pixels.
  package func encoded(format: ImageFormat) throws -> Data {
    let stored = examples.map { example in
      Stored(
        role: example.role, image: example.image, swap: example.swap, slice: example.slice,
        pixels: CompressedBytes(example.pixels, channels: format.channels),
        mask: CompressedBytes(example.mask), hasMask: example.hasMask,
        heatmap: CompressedBytes(example.heatmap.squareRootBytes))
    }
    return try JSONEncoder.stable.encode(stored)
  }
}

extension TrialExamples.Example {
  /// - Parameter mask: `nil` for that of the image.
  fileprivate init(
    _ role: TrialExamples.Role, image: Int, in images: ImageDataset, slice: TrialExamples.SliceLabel? = nil,
    mask: [UInt8]? = nil, heatmap: [Float]?
  ) {
    let format = images.format
    self.init(
      role: role, image: image, slice: slice, pixels: format.shown(pixels: images.bytes(of: image)),
      mask: format.shown(mask: mask ?? images.mask(of: image)), hasMask: images.hasMask[image],
      heatmap: heatmap.map(format.shown(map:)) ?? Array(repeating: 0, count: format.shown.pixelsPerImage))
  }
}
