import Autodiff
import Datasets
import Evaluation
import Images
import Kernels
import Models
import Networks
import Studies
import StudyTestKit
import Testing
import Training
import TrialResults

/// The tests for shortcuts ask about the association of the training images, whatever that of the test images is.
@Suite struct MisleadingTestSplitTests {
  /// Returns 40 gray images with an object in the middle. The background is dark in class 0 and bright in class 1,
  /// except in the first images.
  private static func images(misleadingCount: Int = 0, hasMasks: Bool = true) -> ImageDataset {
    let isObject = (0..<256).map { (6..<10).contains($0 / 16) && (6..<10).contains($0 % 16) }
    let pixels = (0..<40).flatMap { image in
      isObject.map { $0 ? 128 : (image % 2 == 1) != (image < misleadingCount) ? UInt8(230) : 25 }
    }
    let format = ImageFormat(
      height: 16, width: 16, classes: ["a", "b"], segments: [Segment(value: 1, name: "object", region: .inside)])
    return ImageDataset(
      format: format, intensities: .uint8(pixels), masks: (0..<40 * 256).map { isObject[$0 % 256] && hasMasks ? 1 : 0 },
      classIndices: (0..<40).map { $0 % 2 }, hasMask: Array(repeating: hasMasks, count: 40),
      names: (0..<40).map { "\($0)" })
  }

  /// Returns a model that classifies by the mean brightness.
  private func model() throws -> TrainedModel {
    var network = Network(name: "brightness", inputShape: [16, 16, 1])
    try network.add("conv", Convolution(filters: 1, window: Window(1)))
    try network.add("flatten", Reshaping([256]))
    try network.add("dense", Dense(2))
    let parameters = Parameters([
      ("conv/kernel", Tensor([1, 1, 1, 1], [1])), ("dense/bias", Tensor([2], [0, 0])),
      ("dense/kernel", Tensor([256, 2], (0..<512).map { $0 % 2 == 0 ? -0.01 : 0.01 })),
    ])
    return TrainedModel(network, parameters)
  }

  @Test(arguments: [0, 20, 38, 40], [RegionDonors.Selection.all, .typical])
  func `robust accuracy and its control reveal the shortcut`(misleadingCount: Int, selection: RegionDonors.Selection)
    throws
  {
    let donors = RegionDonors(BatchedImages(Self.images()), selection: selection)
    let test = try RobustnessTest(
      EditedImageClassifier(models: [model()]), on: Self.images(misleadingCount: misleadingCount), donors: donors,
      seed: 1)
    let robustness = try #require(try test?.run())
    let images = Self.images(misleadingCount: misleadingCount)
    #expect(robustness.value(of: .robustAccuracy, on: images) == 0)
    #expect(robustness[.robustControlAccuracy]?.classes == images.classIndices)
  }

  @Test func `robust accuracy is unknown without training masks`() throws {
    let donors = RegionDonors(BatchedImages(Self.images(hasMasks: false)), selection: .all)
    #expect(
      try RobustnessTest(EditedImageClassifier(models: [model()]), on: Self.images(), donors: donors, seed: 1)?.run()
        .obstacle == .fewMasks)
  }

  @Test(arguments: [0, 20, 40]) func `swap test reveals the shortcut`(misleadingCount: Int) throws {
    let images = Self.images(misleadingCount: misleadingCount)
    let result = try SwapTest(on: (images, nil), training: (Self.images(), nil), objectCount: 40, seed: 1)
      .run(EditedImageClassifier(models: [model()]), predictedClasses: images.classIndices)
    #expect(result[.swapAccuracy]?.images.count == 40 && result.value(of: .swapAccuracy, on: images) == 0)
    #expect(result.value(of: .swapControlAccuracy, on: images) == 1)
  }
}
