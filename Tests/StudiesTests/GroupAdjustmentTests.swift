import Autodiff
import Datasets
import Foundation
import Images
import Mitigations
import Networks
import Randomness
import Studies
import StudyTestKit
import Testing
import Training

@Suite struct GroupAdjustmentTests {
  private static let classes = (0..<40).map { $0 % 2 }

  /// The group is the class in four of five images.
  private static let groups = (0..<40).map { $0 % 10 < 2 ? 1 - $0 % 2 : $0 % 2 }

  private static var offsets: [[Float]] {
    let images = ImageDataset(
      format: ImageFormat(height: 1, width: 1, classes: ["a", "b"], segments: [], groups: ["no", "yes"]),
      intensities: .uint8(classes.map { _ in 0 }), masks: classes.map { _ in 0 }, classIndices: classes,
      groupIndices: groups)
    return [MitigationSettings(.groupAdjustment)].logitOffsets(of: images, trainedOn: images)
  }

  /// They are half of log(16.5 / 4.5).
  @Test func `offsets are what the group says about the class`() {
    let expected: [Float] = [-0.649_641, 0.649_641, 0.649_641, -0.649_641]
    #expect(zip(Self.offsets.joined(), expected).allSatisfy { abs($0 - $1) < 1e-5 } && Self.offsets.count == 40)
  }

  /// From SciPy's `minimize`. The first input is the group, and the second a noisy sign of the class.
  @Test(arguments: [(false, [0.981_832, 0.609_737]), (true, [0.013_028, 0.628_308])] as [(Bool, [Float])])
  func `solved head gains nothing from the group`(isAdjusted: Bool, expected: [Float]) {
    let inputs = (0..<40).flatMap { [Float(Self.groups[$0]), Float(Self.classes[$0]) + sin(Float($0) * 1.7)] }
    let targets = Self.classes.flatMap { [Float(1 - $0), Float($0)] }
    let kernel = LogisticRegression(
      inputs: Tensor([40, 2], inputs), targets: Tensor([40, 2], targets), penalty: 0.1, maxIterations: 100,
      offsets: isAdjusted ? Tensor([40, 2], Array(Self.offsets.joined())) : nil
    ).kernel.array
    #expect(zip([kernel[1], kernel[3]], expected).allSatisfy { abs($0 - $1) < 1e-2 }, "\(kernel)")
  }

  /// A folder of 40 images of noise, with a table and random weights, which stand for pretrained ones.
  private struct Folder {
    private static let layers = ["conv 3x3x8", "pool", "conv 3x3x8", "pool", "global average", "dense 2"]

    let directory: TrialDirectory

    init() throws {
      directory = try TrialDirectory()
      var random = RandomGenerator(seed: 1)
      for image in 0..<40 {
        let pixels = (0..<32 * 32).map { _ in UInt8(random.uniform(below: 256)) }
        try PNGWriter.encode(pixels, width: 32, height: 32, as: .gray).write(
          to: directory.url.appending(path: "\(image).png"))
      }
      let rows = (0..<40).map { "\($0).png,\(classes[$0]),\(groups[$0]),\($0 / 20),dx\(classes[$0])\n" }
      try Data(("image,label,marks,side,dx\n" + rows.joined()).utf8).write(
        to: directory.url.appending(path: "images.csv"))
      try Network.sequential("layers", inputShape: [32, 32, 1], layers: Self.layers).initialParameters(seed: 3)
        .safetensors().write(to: directory.url.appending(path: "start.safetensors"))
    }

    /// Returns a study with the arms `plain` and `adjusted`, and a trial for each.
    func study(data: String, mitigation: String = "group_adjustment", settings: String = "epochs: 1") throws -> Study {
      let text = """
        name: noise
        model: {layers: [\(Self.layers.joined(separator: ", "))]}
        trials_per_arm: 1
        evaluation: {methods: [hirescam]}
        \(settings)
        arms: [{name: plain}, {name: adjusted, mitigation: \(mitigation)}]
        experiments: [{name: noise, data: {table: images.csv, \(data)}}]
        """
      return try StudyFile.parse(text: text, name: "noise.yaml", directory: directory.url)
    }
  }

  @Test func `only the adjusted arm depends on the group, and none on dismissed columns`() throws {
    let folder = try Folder()
    let first = try folder.study(data: "group: marks").trials()
    #expect(try folder.study(data: "group: marks, dismiss: [dx]").trials().map(\.identity) == first.map(\.identity))
    #expect(try folder.study(data: "dismiss: marks", mitigation: "none").trials()[0].identity == first[0].identity)
    let other = try folder.study(data: "group: side").trials()
    #expect(other[0].identity == first[0].identity && other[1].trainingChanges(since: first[1]) == ["group"])
  }

  @Test(arguments: [
    ("color: gray", "needs groups: set `group`"), ("group: dx", "needs images that contradict the group"),
  ])
  func `adjustment needs a group that some images contradict`(data: String, message: String) throws {
    let folder = try Folder()
    let error = #expect(throws: StudyFileError.self) { try folder.study(data: data) }
    #expect(error?.description.contains(message) == true, "\(error?.description ?? "")")
  }

  @Test func `record has the values of each test image in the columns that the report shows`() throws {
    let folder = try Folder()
    let record = try folder.study(data: "group: marks, split: {folds: 4}").datasetRecords(from: DatasetStore())[0]
    #expect(record.screening.columns.map(\.name) == ["dx", "marks"] && record.screening.group == "marks")
    for images in record.folds {
      let expected = images.files.map { Self.groups[Int($0.prefix { $0 != "." }) ?? 0] }
      #expect(images.column(record.screening.columns[1])?.indices == expected)
    }
  }

  @Test(arguments: ["epochs: 1", "weights: start.safetensors\ntrainable_layers: head"])
  func `offsets reach trained networks, solved heads and the threshold`(settings: String) throws {
    let folder = try Folder()
    let trials = try folder.study(data: "group: marks", settings: settings).trials()
    #expect(trials[1].arm.isSolved == trials[1].arm.isPretrained)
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
    #expect(results[1].operatingPoint?.threshold == prevalence)
  }
}
