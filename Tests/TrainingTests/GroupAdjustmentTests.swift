import Autodiff
import Datasets
import Documents
import Foundation
import Images
import Mitigations
import Models
import Networks
import Randomness
import Studies
import StudyTestKit
import Testing
import Training
import TrialTestKit

@Suite struct GroupAdjustmentTests {
  private static func offsets(classes: [Int] = NoiseFolder.classes, groups: [Int] = NoiseFolder.groups) -> [[Float]] {
    let images = ImageDataset(
      format: ImageFormat(height: 1, width: 1, classes: ["a", "b"], segments: [], groups: ["no", "yes", "other"]),
      intensities: .uint8(classes.map { _ in 0 }), masks: classes.map { _ in 0 }, classIndices: classes,
      groupIndices: groups)
    return [MitigationSettings(.groupAdjustment)].logitOffsets(of: images)
  }

  /// They are log(0.99 x 0.2 / 0.5 + 0.01) and log(0.99 x 0.8 / 0.5 + 0.01).
  @Test func `offsets are what the group says about the class`() {
    let expected: [Float] = [-0.901_402, 0.466_247, 0.466_247, -0.901_402]
    #expect(zip(Self.offsets().joined(), expected).allSatisfy { abs($0 - $1) < 1e-5 } && Self.offsets().count == 40)
  }

  /// One class is nine times as large as the other, or has no images.
  @Test(arguments: [4, 0]) func `group that says nothing gets no offset`(positiveCount: Int) {
    let offsets = Self.offsets(classes: (0..<40).map { $0 < positiveCount ? 1 : 0 }, groups: (0..<40).map { $0 % 2 })
    #expect(offsets.joined().allSatisfy { abs($0) < 1e-6 })
  }

  /// From SciPy's `minimize`. The first input is the group, and the second a noisy sign of the class.
  @Test(arguments: [(false, [0.981_832, 0.609_737]), (true, [-0.036_743, 0.629_792])] as [(Bool, [Float])])
  func `linear probe gains nothing from the group`(isAdjusted: Bool, expected: [Float]) {
    let inputs = (0..<40).flatMap {
      [Float(NoiseFolder.groups[$0]), Float(NoiseFolder.classes[$0]) + sin(Float($0) * 1.7)]
    }
    let targets = NoiseFolder.classes.flatMap { [Float(1 - $0), Float($0)] }
    let kernel = LogisticRegression(
      inputs: Tensor([40, 2], inputs), targets: Tensor([40, 2], targets), penalty: 0.1, maxIterations: 100,
      offsets: isAdjusted ? Tensor([40, 2], Array(Self.offsets().joined())) : nil
    ).kernel.array
    #expect(zip([kernel[1], kernel[3]], expected).allSatisfy { abs($0 - $1) < 1e-2 }, "\(kernel)")
  }

  @Test func `only the adjusted arm depends on the group, and none on dismissed columns`() throws {
    let folder = try NoiseFolder()
    let first = try folder.study(data: "group: marks").trials()
    #expect(
      try folder.study(data: "group: marks, not_shortcuts: [dx]").trials().map(\.identity) == first.map(\.identity))
    #expect(
      try folder.study(data: "not_shortcuts: marks", mitigation: "none").trials()[0].identity == first[0].identity)
    let other = try folder.study(data: "group: side").trials()
    #expect(
      other[0].identity == first[0].identity && other[1].identity != first[1].identity)
  }

  @Test(arguments: [
    ("color: gray", "needs groups: set `group`"), ("group: dx", "whose group does not predict their class"),
  ])
  func `adjustment needs a group that some images contradict`(data: String, message: String) throws {
    let folder = try NoiseFolder()
    let error = #expect(throws: DocumentError.self) { try folder.study(data: data) }
    #expect(error?.description.contains(message) == true, "\(error?.description ?? "")")
  }

  @Test func `adjustment refuses the mean squared error`() throws {
    let folder = try NoiseFolder()
    let error = #expect(throws: DocumentError.self) {
      try folder.study(data: "group: marks", settings: "classification_loss: mse")
    }
    #expect(error?.description.contains("set `classification_loss: cross_entropy`") == true)
  }

  @Test func `record has the values of each test image in the columns that the report shows`() throws {
    let folder = try NoiseFolder()
    let record = try folder.study(data: "group: marks, split: {folds: 4}").datasetRecords(from: DatasetStore())[0]
    #expect(record.screening.columns.map(\.name) == ["dx", "marks"] && record.screening.group == "marks")
    for images in record.folds {
      let expected = images.files.map { NoiseFolder.groups[Int($0.prefix { $0 != "." }) ?? 0] }
      #expect(images.column(record.screening.columns[1])?.indices == expected)
    }
  }

  @Test(arguments: ["epochs: 1", "weights: start.safetensors\ntrainable_layers: head"])
  func `offsets reach trained networks, linear probes and the threshold`(settings: String) throws {
    let folder = try NoiseFolder()
    let trials = try folder.study(data: "group: marks", settings: settings).trials()
    #expect(trials[1].settings.isLinearProbe == trials[1].settings.isPretrained)
    let images = try ImageCache().images(for: trials[0])
    let results = try trials.map { trial in
      let directory = try TrialDirectory()
      let weights = try WeightsCache().weights(for: trial)
      let result = try TrialTrainer(trial: trial, images: images, pretrained: weights, directory: directory.url).run()
      withExtendedLifetime(directory) {}
      return result
    }
    withExtendedLifetime(folder) {}
    #expect(results[0].epochs[0].trainingLoss != results[1].epochs[0].trainingLoss)
    let prevalence = Double(images.validation.classIndices.reduce(0, +)) / Double(images.validation.count)
    #expect(results[1].test?.operatingPoint?.threshold(ofClass: 1) == prevalence)
  }
}
