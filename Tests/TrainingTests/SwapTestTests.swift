import Autodiff
import Datasets
import Evaluation
import Images
import Kernels
import Mitigations
import Models
import Networks
import Randomness
import Studies
import StudyTestKit
import Testing
import Training
import TrialResults

/// The sample of the swap test, and the images on which it says nothing.
@Suite struct SwapTestTests {
  /// Returns images of 16 x 16 pixels in one color, whose first pixels are the object.
  private static func images(classCount: Int = 2, perClass: Int = 20, objectSize: Int = 64) -> ImageDataset {
    let color: [UInt8] = [40, 160, 60]
    let count = classCount * perClass
    let format = ImageFormat(
      height: 16, width: 16, channels: 3, classes: (0..<classCount).map { "\($0)" },
      segments: [Segment(value: 1, name: "object", region: .inside)])
    return ImageDataset(
      format: format, intensities: .uint8(Array(repeatElement(color, count: count * 256).joined())),
      masks: (0..<count * 256).map { $0 % 256 < objectSize ? 1 : 0 }, classIndices: (0..<count).map { $0 / perClass })
  }

  private func result(on images: ImageDataset, locate: SwapTest.Localizer? = nil) throws -> EditResult {
    let layers = ["conv 3x3x2", "global average", "dense \(images.format.classes.count)"]
    let network = try Network.sequential("tiny", inputShape: [16, 16, 3], layers: layers)
    return try SwapTest(on: (images, locate), training: nil, objectCount: 12, seed: 1).run(
      EditedImageClassifier(models: [TrainedModel(network, network.initialParameters(seed: 1))]),
      predictedClasses: images.classIndices)
  }

  @Test(arguments: [(2, 40), (6, 5), (30, 2)])
  func `sample is bounded and balanced`(classCount: Int, perClass: Int) throws {
    let images = Self.images(classCount: classCount, perClass: perClass)
    let tested = try #require(try result(on: images)[.swapAccuracy]).images
    let counts = Dictionary(grouping: tested) { images.classIndices[$0] }.values.map(\.count)
    #expect(tested.count == 12 && Set(counts) == [max(12 / classCount, 1)])
  }

  @Test(arguments: [(0.6, [1, 2, 3, 5, 6, 7]), (0.35, Array(0..<8))] as [(Float, [Int])])
  func `object that resembles its background more than others do is left out`(usual: Float, expected: [Int]) throws {
    // The masks are boxes, so that the objects are located.
    let result = try result(on: Self.images(perClass: 4, objectSize: 128)) { images in
      images.map { image in
        LocatedObject(
          probabilities: (0..<256).map { $0 < 64 ? 1 : 0 }, contrast: image.isMultiple(of: 4) ? 0.3 : usual)
      }
    }
    #expect(result[.swapAccuracy]?.images.sorted() == expected)
  }

  @Test func `negatives borrow the masks of positives, and are as many`() throws {
    var format = Self.images().format
    format.backgroundClass = 0
    let images = ImageDataset(
      format: format, intensities: Self.images().intensities,
      masks: (0..<40 * 256).map { $0 < 1024 && $0 % 256 < 64 ? 1 : 0 },
      classIndices: (0..<40).map { $0 < 4 ? 1 : 0 }, hasMask: (0..<40).map { $0 < 4 })
    let tested = try #require(try result(on: images)[.swapAccuracy]).images
    #expect(tested.count == 8 && tested.count(where: images.isBackground) == 4)
    let sets = TrialImages(ImageSets(training: images, validation: images, test: images))
    let areas = [NegativeMask.missing, .empty, .borrowed].map { negatives in
      let masks = MitigationMasks(.inside, of: sets, negatives: negatives, seed: 1)
      return masks.masks(of: [9]).hasMask == nil ? masks.irrelevantPixels(of: 9).count { $0 } : nil
    }
    #expect(areas == [nil, 256, 192])
    #expect(MitigationMasks(.inside, of: sets, negatives: .emptyInSample, seed: 1).isUsed.count { $0 } == 8)
  }

  @Test func `small drawn lesion is tested`() throws {
    #expect(try result(on: Self.images(objectSize: 1)).obstacle == nil)
  }

  @Test func `regions that are empty or nearly whole, and single images, allow no test`() throws {
    #expect(try result(on: Self.images(objectSize: 0)).obstacle == .noObjects)
    #expect(try result(on: Self.images(objectSize: 240)).obstacle == .noObjects)
    #expect(try result(on: Self.images(perClass: 1)).obstacle == .fewImages)
  }

  /// The outcomes of a model that crops to the center are copied. With another box, they are computed.
  @Test func `copied outcomes of a model that sees only the center are the computed ones`() throws {
    var random = RandomGenerator(seed: 1)
    let format = ImageFormat(height: 16, width: 16, classes: ["a", "b"], segments: [])
    let images = ImageDataset(
      format: format, intensities: .uint8((0..<40 * 256).map { _ in UInt8(random.uniform(below: 256)) }),
      masks: [UInt8](repeating: 0, count: 40 * 256), classIndices: (0..<40).map { $0 / 20 })
    var network = Network(name: "tiny", inputShape: [16, 16, 1])
    try network.add("cells", Convolution(filters: 1, window: Window(1), hasBias: true))
    try network.add("flatten", Reshaping([256]))
    try network.add("classifier", Dense(2))
    let fitted = FittedNetwork(network, network.initialParameters(seed: 1))
    let samePixels = CenterBox(left: 0.12, top: 0.12, right: 0.88, bottom: 0.88)
    let results = try [[CenterStep(.standard)], [CenterStep(samePixels)], []].map { steps in
      let model = TrainedModel(branches: [Branch(steps: steps, network: fitted)])
      return try SwapTest(on: (images, nil), training: nil, centerBox: .standard, objectCount: 40, seed: 1).run(
        EditedImageClassifier(models: [model]),
        predictedClasses: model.decisions(for: ImageBatch(images, 0..<40)).map(\.classIndex))
    }
    #expect(results.map(\.obstacle) == [.unseen, nil, nil] && results[0][.swapAccuracy] == results[1][.swapAccuracy])
    #expect(results.map { $0[.swapAccuracy] == $0[.swapControlAccuracy] } == [true, true, false])
  }

  /// The network of another program gets images with their padding.
  @Test(arguments: [true, false]) func `center lies within black bars that were not cut off`(isPadded: Bool) throws {
    let format = ImageFormat(height: 16, width: 16, classes: ["a", "b"], segments: [])
    // The first row of the scan is white in one class, and the network looks at nothing else.
    let pixels = (0..<40 * 256).map { index -> UInt8 in
      let row = index % 256 / 16
      return (4..<12).contains(row) ? (row == 4 && index >= 20 * 256 ? 255 : 60) : 0
    }
    let images = ImageDataset(
      format: format, intensities: .uint8(pixels), masks: [UInt8](repeating: 0, count: 40 * 256),
      classIndices: (0..<40).map { $0 / 20 })
    var network = Network(name: "tiny", inputShape: [16, 16, 1])
    try network.add("cells", Convolution(filters: 1, window: Window(1), hasBias: true))
    try network.add("flatten", Reshaping([256]))
    try network.add("classifier", Dense(2))
    let kernel = Tensor([256, 2], (0..<512).map { $0 == 2 * (4 * 16 + 8) + 1 ? 1 : 0 })
    let initial = network.initialParameters(seed: 1)
    let identity = Tensor(initial["cells/kernel"].shape, [1])
    let parameters = initial.replacing(["classifier/kernel": kernel, "cells/kernel": identity])
    let result = try SwapTest(
      on: (images, nil), training: nil, centerBox: .standard, isPadded: isPadded, objectCount: 40, seed: 1
    ).run(EditedImageClassifier(models: [TrainedModel(network, parameters)]), predictedClasses: images.classIndices)
    #expect(result.value(of: .swapAccuracy, on: images) == (isPadded ? 0 : 1))
  }

  @Test func `disc is an object, and scattered cells or a frame are none`() {
    func showsObject(_ isInside: (Int, Int) -> Bool) -> Bool {
      let cells = (0..<256).flatMap { cell -> [Float] in isInside(cell / 16 - 8, cell % 16 - 8) ? [0, 1] : [1, 0] }
      return RegionMap.all(in: Tensor([1, 16, 16, 2], cells), geometry: MapGeometry(height: 16, width: 16))[0]
        .showsObject
    }

    var random = RandomGenerator(seed: 1)
    let isScatteredAnObject = showsObject { max(abs($0), abs($1)) < 7 && random.uniform() < 0.3 }
    #expect(showsObject { $0 * $0 + $1 * $1 < 16 })
    #expect(!isScatteredAnObject)
    #expect(!showsObject { max(abs($0), abs($1)) > 5 })
    #expect(!showsObject { _, _ in true })
  }
}
