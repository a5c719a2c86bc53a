import Autodiff
import DatasetSources
import Datasets
import Documents
import Evaluation
import Foundation
import Images
import Mitigations
import Randomness
import Studies
import StudyTestKit
import TestKit
import Testing
import Training
import TrialResults
import TrialTestKit

/// GroupDRO, and last-layer retraining on groups.
@Suite struct GroupMethodTests {
  /// Stripes show the class, and the brightness the group. It is the class in 9 of 10 training images, and in half of
  /// the others. Each patient has two images.
  private static let sets: ImageSets = {
    var random = RandomGenerator(seed: 1)
    let classes = (0..<320).map { $0 / 2 % 2 }
    let groups = classes.enumerated().map { ($0 / 4).isMultiple(of: $0 < 160 ? 10 : 2) ? 1 - $1 : $1 }
    let pixels = zip(classes, groups).flatMap { classIndex, group in
      (0..<1024).map { UInt8(60 + 60 * group + ($0 % 2 * 2 - 1) * 12 * classIndex + random.uniform(below: 40)) }
    }
    let format = ImageFormat(height: 32, width: 32, classes: ["a", "b"], segments: [], groups: ["dark", "bright"])
    var metadata = SplitMetadata(
      intensityPositions: classes.indices.map { $0 * 1024 }, maskPositions: classes.map { _ in pixels.count },
      classIndices: classes, hasMask: classes.map { _ in false }, names: classes.indices.map { "\($0)" },
      groupIndices: groups)
    metadata.patientIndices = classes.indices.map { $0 / 2 }
    let all = ImageDataset(format: format, file: Data(pixels) + Data(count: 1024), metadata: metadata)
    return ImageSets(training: all.subset(0..<160), validation: all.subset(160..<240), test: all.subset(240..<320))
  }()

  private func trial(_ kind: MitigationKind?) -> Trial {
    var arm = Arm(name: "a", trainableLayers: .head, learningRate: 3e-3, epochs: 3, batchSize: 16)
    arm.settings.mitigations = kind.map { [MitigationSettings($0)] } ?? []
    var trial = TrainingSamples.trial()
    trial.arm = arm
    trial.experiment.images = ImageCounts(training: 160, validation: 80, test: 80)
    trial.experiment.source = .custom(
      CustomDataset(
        settings: DatasetSettings(source: .files(.folder("images"))), seed: 1, format: Self.sets.training.format,
        counts: trial.experiment.images, digest: ""))
    return trial
  }

  private func train(_ kind: MitigationKind?, interruptingInEpoch epoch: Int? = nil) throws -> TrialResult {
    let directory = try TrialDirectory()
    defer { withExtendedLifetime(directory) {} }
    let trainer = TrialTrainer(trial: trial(kind), images: TrialImages(Self.sets), directory: directory.url)
    if let epoch {
      var isReached = false
      var first = trainer
      first.delegate = TestDelegate(
        isCancelled: { isReached }, didProgress: { isReached = $0.description.hasPrefix("epoch \(epoch)/") })
      #expect(throws: CancellationError.self) { try first.run() }
      #expect(FileManager.default.fileExists(atPath: directory.checkpoint.path))
    }
    return try trainer.run()
  }

  /// From `scripts/golden/group_dro.py`: the loss, the weights, and the gradients of the first logits.
  @Test func `two steps agree with the authors' code`() {
    let expected = [
      [1.08627, 0.36549, 0.17286, 0.23611, 0.22553, -0.28994, -0.02196, 0.12979, 0.00938, 0.0801],
      [0.91683, 0.42812, 0.11284, 0.29281, 0.16623, -0.05065, -0.17583, 0.08988, 0.10887, 0.01523],
    ]
    var logWeights = Tensor([1, 4], [0, 0, 0, 0])
    for (step, subgroups) in [[0, 1, 2, 3, 3], [0, 0, 2, 2, 3]].enumerated() {
      let logits = Tensor([5, 2], (0..<10).map { 2 * sin(Float($0 + 10 * step)) }).asVariable
      let classes = subgroups.map { $0 / 2 }
      let criterion = SubgroupLoss(subgroups: subgroups, logWeights: logWeights, stepSize: 0.5, labelSmoothing: 0.1)
      let loss = criterion(logits: logits, classes: classes)
      logWeights = criterion.updatedLogWeights(logits: logits, classes: classes)
      let slopes = gradient(of: loss, wrt: [logits], isDifferentiable: false)[0].array
      #expect(relativeError(loss.array + exp(logWeights).array + (0..<5).map { slopes[2 * $0] }, expected[step]) < 1e-4)
    }
  }

  @Test func `batches of GroupDRO are balanced`() {
    let trial = trial(.groupDRO)
    let images = Self.sets.training
    var random = RandomGenerator(seed: 1)
    let batches = DataLoader(
      trial: trial, network: trial.network, images: TrialImages(Self.sets), input: ModelInput(images)
    ).shuffledIndices(using: &random)
    #expect(
      batches.map { images.subset($0).imagesBySubgroup.map(\.count) } == Array(repeating: [4, 4, 4, 4], count: 10))
  }

  @Test func `images without a group are in no subgroup, and GroupDRO trains on each once`() {
    let indices =
      [2, 2] + Self.sets.training.groupIndices.dropFirst(2) + Self.sets.validation.groupIndices
      + Self.sets.test.groupIndices
    let sets = Self.sets.withGroups(["dark", "bright", ImageColumn.unknown], indices: Array(indices))
    let images = sets.training
    #expect(images.imagesBySubgroup.count == 4 && images.groupNames.prefix(3) == ["", "", "dark"])
    let trial = trial(.groupDRO)
    var random = RandomGenerator(seed: 1)
    let order = DataLoader(trial: trial, network: trial.network, images: TrialImages(sets), input: ModelInput(images))
      .shuffledIndices(using: &random).joined()
    #expect(order.count == 160 && order.filter { $0 < 2 }.sorted() == [0, 1])
    let offsets = [MitigationSettings(.groupAdjustment)].logitOffsets(of: images)
    #expect(offsets[0] == [0, 0] && offsets[2] != [0, 0])
  }

  @Test func `image without a group adds its share of the loss, and moves no weight`() {
    let logits = Tensor([4, 2], [0, 0, 0, 0, 0, 0, 0, 9])
    let criterion = SubgroupLoss(subgroups: [0, 0, 1, nil], logWeights: Tensor([1, 2], [0, 0]), stepSize: 1)
    let classes = [0, 0, 1, 0]
    let weights = exp(criterion.updatedLogWeights(logits: logits, classes: classes)).array
    let loss = criterion(logits: logits, classes: classes).array
    #expect(relativeError(weights + loss, [0.5, 0.5, 0.75 * 0.693_147 + 0.25 * 9.000_123]) < 1e-4)
  }

  @Test func `GroupDRO resumes with its weights`() throws {
    #expect(try train(.groupDRO, interruptingInEpoch: 2).reproduciblePart == train(.groupDRO).reproduciblePart)
  }

  @Test(arguments: [MitigationKind.groupDRO, .lastLayerRetraining]) func `worst group and validation score rise`(
    kind: MitigationKind
  ) throws {
    let results = [try train(nil), try train(kind)]
    let worst = results.compactMap { $0.test?.accuracies(byGroupOf: Self.sets.test).values.min() }
    let scores = results.compactMap { $0.selectedEpoch?.score.value }
    #expect(worst[1] > worst[0] + 0.2 && scores[1] > scores[0] + 0.2, "\(worst) \(scores)")
  }

  private struct RecordingModel: RetrainableModel {
    let counterexamples: ImageSets?
    let seed: UInt64
    let warn: (String) -> Void = { Issue.record("\($0)") }
    var subsets: [[Int]] = []

    func retrainHead(on images: ImageSets, steps: Int, learningRate: Double, weightDecay: Double) {}

    mutating func fitLastLayer(on images: ImageSets, subsets: [[Int]]) { self.subsets = subsets }
  }

  @Test(arguments: 0..<UInt64(20)) func `groups of any size count equally in the last layer`(seed: UInt64) throws {
    var random = RandomGenerator(seed: seed)
    let all = Self.sets.validation
    let sizes = [20, 4, 4, 20].map { 1 + random.uniform(below: $0) }
    let images = all.subset(zip(all.imagesBySubgroup, sizes).flatMap { $0.prefix($1) })
    var model = RecordingModel(counterexamples: ImageSets(training: images, validation: all, test: all), seed: seed)
    try MitigationSettings(.lastLayerRetraining).implementation.didEndTraining(&model)
    let found = model.subsets.map { images.subset(Set($0).sorted()).imagesBySubgroup.map(\.count) }
    #expect(Set(found) == [Array(repeating: sizes.min() ?? 0, count: 4)], "\(sizes)")
  }

  @Test func `no patient both fits and scores the last layer`() throws {
    let (heldOut, others) = try #require(Self.sets.halvingValidation(seed: 1))
    #expect(Set(heldOut.training.patientIndices).isDisjoint(with: others.validation.patientIndices))
    #expect((heldOut.training.names + others.validation.names).sorted() == Self.sets.validation.names)
    #expect(heldOut.training.imagesBySubgroup.map(\.count) == [10, 10, 10, 10] && others.training.count == 160)
  }

  @Test(arguments: [
    ("[group_dro, group_adjustment]", "epochs: 1", "twice"),
    ("{type: dice, step_size: 1}", "epochs: 1", "does not apply"),
    ("group_dro", "weights: start.safetensors\ntrainable_layers: head", "set `optimizer: adamw`"),
  ])
  func `settings that would do something else are refused`(mitigation: String, settings: String, message: String) throws
  {
    let folder = try NoiseFolder()
    let error = #expect(throws: DocumentError.self) {
      try folder.study(data: "group: marks", mitigation: mitigation, settings: settings)
    }
    #expect(error?.description.contains(message) == true, "\(error?.description ?? "")")
  }

  @Test(arguments: [0.7, 0.95]) func `what the validation images cannot support is named`(sensitivity: Double) throws {
    let folder = try NoiseFolder()
    var study = try folder.study(
      data: "group: marks", mitigation: "group_dro", settings: "keep: best\npatient_input: features")
    study.experiments[0].evaluation.sensitivity = sensitivity
    let record = try study.datasetRecords(from: DatasetStore())[0]
    let text = (record.setupWarnings + record.warnings).map(\.text).joined()
    withExtendedLifetime(folder) {}
    #expect(text.contains("score needs at least 3 validation ") && text.contains("of class 0 in group 1"), "\(text)")
    #expect(
      text.contains("`sensitivity: ") == (sensitivity > 0.9) && text.contains("at least 19 ") == (sensitivity > 0.9))
    #expect(study.settingWarnings.contains { $0.hasPrefix("arm adjusted: the classifier of patients reads features") })
  }
}
