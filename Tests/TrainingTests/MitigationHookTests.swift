import Attribution
import Documents
import Files
import Foundation
import Images
import Mitigations
import Networks
import Studies
import StudyTestKit
import Synchronization
import TestKit
import Testing
import Training
import TrialResults
import TrialTestKit

/// Mitigations in a list, and hooks of one that the trainer does not know.
@Suite struct MitigationHookTests {
  private static func arm(_ mitigation: String) throws -> Arm {
    let text = StudySamples.valid(replacing: "{type: energy, weight: 0.5}", by: mitigation)
    return try StudyFile.parse(text: text, name: "study.yaml").experiments[0].arms[1]
  }

  private static func train(_ mitigations: [MitigationSettings]) throws -> (result: TrialResult, weights: Data) {
    var arm = TrainingSamples.light()
    arm.settings.mitigations = mitigations
    arm.settings.lastLayerInit = .uniform
    let directory = try TrialDirectory()
    return (try directory.train(TrainingSamples.trial(arm)), try directory.weights())
  }

  @Test func `all mitigations of a list are applied`() throws {
    let list = try Self.arm("[{type: contrastive}, {type: right_reasons, weight: 0.1}, recommended]").settings
      .mitigations
    #expect(list.map(\.type.name) == ["contrastive", "right_reasons", "background_exchange"])
    let all = try Self.train(list).weights
    for index in list.indices {
      var others = list
      others.remove(at: index)
      let without = try Self.train(others).weights
      #expect(without != all, "\(list[index].type.name) has no effect")
      // With the weight 0, a mitigation changes nothing.
      var switchedOff = list
      switchedOff[index].weight = 0
      #expect(try Self.train(switchedOff).weights == without, "\(list[index].type.name)")
    }
  }

  @Test func `norm of a gradient that overflows is left out of the result`() throws {
    var mitigations = try Self.arm("[{type: energy}]").settings.mitigations
    mitigations[0].weight = 1e30
    #expect(try Self.train(mitigations).result.epochs[0].gradientNorms == nil)
  }

  @Test func `each loss of a list has its own masks`() throws {
    // With masks of the whole image, the gradient of the second loss is 0.
    let both = try Self.arm("[{type: energy}, {type: right_reasons, mask: whole}]").settings.mitigations
    let norms = try [both, [both[0]]].map { try #require(Self.train($0).result.epochs[0].gradientNorms).heatmap }
    #expect(norms[1] > 0 && abs(norms[0] / norms[1] - 1) < 1e-4, "\(norms)")
  }

  @Test(arguments: [
    ("[{type: energy}, {type: energy, weight: 2}]", "mitigation[1]: duplicate mitigation `energy`"),
    ("[none, {type: energy}]", "mitigation[0]: all mitigations of a list are applied together"),
  ])
  func `invalid lists are rejected`(mitigation: String, message: String) {
    let failure = StudySamples.failure(StudySamples.valid(replacing: "{type: energy, weight: 0.5}", by: mitigation))
    #expect(failure?.contains(message) == true, "\(failure ?? "no error")")
  }

  @Test func `mitigation has one name in study files and in stored arms`() throws {
    let arm = try Self.arm("{type: background_exchange}")
    #expect(try arm == Self.arm("[background_exchange]"))
    let json = String(decoding: try JSONEncoder.stable.encode(arm), as: UTF8.self)
    #expect(json.contains(#""type":"background_exchange""#), "\(json)")
    #expect(throws: DocumentError.self) { try Self.arm("counterexamples") }
    let list = try Self.arm("[{type: energy}, recommended]")
    #expect(try JSONDecoder().decode(Arm.self, from: JSONEncoder().encode(list)) == list)
  }

  /// Uses all hooks, and counts the images that it changes.
  private final class Probe: Mitigation {
    let changedCount = Atomic(0)
    let retrains: Bool

    init(retrains: Bool) {
      self.retrains = retrains
    }

    func replacingHead(of network: Network, for format: ImageFormat) -> Network {
      (try? network.replacingClassifier(classCount: 5)) ?? network
    }

    func changedPixels(of image: BatchImage) -> [Float]? {
      changedCount.add(1, ordering: .relaxed)
      return image.pixels().map { -$0 }
    }

    func lossTerm(for network: Network, masks: MitigationMasks) -> Objective.WeightedLoss? {
      Objective.WeightedLoss(MapFunctionLoss(EnergyLoss(), method: HiResCAM()), weight: 1)
    }

    func didEndTraining(_ model: inout some RetrainableModel) throws {
      guard retrains else { return }
      let images = TrainingSamples.images
      let sets = ImageSets(training: images.validation, validation: images.validation, test: images.test)
      try model.retrainHead(on: sets, steps: 2, learningRate: 0.01, weightDecay: 0)
    }
  }

  @Test func `trainer calls the hooks of an unknown mitigation`() throws {
    func train(_ probe: Probe) throws -> Parameters {
      let kind = MitigationKind(imageEdit: "probe", title: "probe", definition: "", needsMasks: false) { _ in probe }
      var arm = TrainingSamples.arm()
      arm.settings.mitigations = [MitigationSettings(kind)]
      let trial = TrainingSamples.trial(arm)
      #expect(trial.network.classCount == 5)
      let directory = try TrialDirectory()
      var trainer = TrialTrainer(trial: trial, images: Self.imagesOfFiveClasses, directory: directory.url)
      trainer.delegate = TestDelegate(warn: { Issue.record("\($0)") })
      #expect(try trainer.run().epochs[0].gradientNorms?.heatmap ?? 0 > 0)
      let changedCount = probe.changedCount.load(ordering: .relaxed)
      #expect(changedCount == arm.settings.epochs * 32)
      return try trial.network.parameters(contentsOf: directory.url.appending(path: TrialResult.weightsFileName))
    }

    let trained = try train(Probe(retrains: false))
    let retrained = try train(Probe(retrains: true))
    let head = TrainingSamples.trial().network.headParameterNames
    for name in trained.names {
      #expect((trained[name].array != retrained[name].array) == head.contains(name), "\(name)")
    }
  }

  /// The sample images with a fifth class that has no image, for the head of `Probe`.
  private static var imagesOfFiveClasses: TrialImages {
    func extended(_ images: ImageDataset) -> ImageDataset {
      var format = images.format
      format.classes.append("none")
      return ImageDataset(
        format: format, intensities: images.intensities, masks: [UInt8](images.masks), classIndices: images.classIndices
      )
    }

    let images = TrainingSamples.images
    return TrialImages(
      ImageSets(
        training: extended(images.training), validation: extended(images.validation), test: extended(images.test)))
  }
}
