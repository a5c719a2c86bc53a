import Autodiff
import Datasets
import Foundation
import Images
import Mitigations
import Models
import Networks
import Statistics
import Studies
import TestKit
import Testing

/// Holds random studies against the guarantee that a mitigation which protects images also protects patients.
///
/// The models of a `RandomStudyFile` learn too little for that, so that these studies have a dataset of their own. Its
/// mark misleads in all test images.
@Suite struct RandomPatientTests {
  /// The accuracy on images from which they count as protected, and by how much that on patients may then be lower.
  private static let protectedAccuracy = 0.8
  private static let margin = 0.15

  /// Consecutive seeds take the mitigations in turn.
  private static let kinds = MitigationKind.allCases

  @Test func `mitigation that protects images protects patients`() throws {
    let sample = [MitigationKind.backgroundExchange, .camVariance].compactMap(Self.kinds.firstIndex)
    let seeds = RandomStudyTests.chosenSeeds ?? (isThorough ? Array(0..<5 * Self.kinds.count) : sample)
    var protectedCount = 0
    for seed in seeds {
      let sandbox = try StudySandbox()
      let kind = Self.kinds[seed % Self.kinds.count]
      let text = try writeStudy(of: kind, seed: seed, to: sandbox.root)
      let comment: Comment = "RANDOM_STUDY_SEEDS=\(seed):\n\(text)"
      let (model, sets) = try train(text, in: sandbox)
      // Losses seldom protect in so short a training, so that a head which ignores all features stands for success.
      if kind.addsLossTerm || kind == .backgroundExchange || kind == .lastLayerRetraining {
        #expect(try !tellsPatientsApartWithoutHead(model, in: sets.validation), comment)
      }
      let (images, patients) = try accuracies(of: model, on: sets)
      print("seed \(seed), \(kind.name): images \(images), patients \(patients)")
      guard images >= Self.protectedAccuracy else { continue }
      protectedCount += 1
      #expect(patients >= images - Self.margin, comment)
    }
    #expect(protectedCount > 0 || RandomStudyTests.chosenSeeds != nil)
  }

  /// Writes the images and the weights of a study, and returns its text.
  private func writeStudy(of kind: MitigationKind, seed: Int, to directory: URL) throws -> String {
    var draw = Draw(seed: UInt64(seed))
    let isReversed = { (patient: Int) in patient >= 80 || (kind == .groupAdjustment && patient % 10 < 2) }
    var dataset = MarkedPatients(count: 120, isReversed: isReversed)
    var data: YAMLFields = ["table": "images.csv"]
    dataset.masksShowDisc = kind.predictsRegions || draw.chance(0.5)
    data[dataset.masksShowDisc ? "relevant" : "irrelevant"] = "[1]"
    dataset.columns["split"] = { patient, _ in patient < 60 ? "training" : patient < 80 ? "validation" : "test" }
    if draw.chance(0.5) { dataset.columns["view"] = { "view\($1)" } }
    if kind == .groupAdjustment {
      dataset.columns["group"] = { patient, _ in patient.isMultiple(of: 2) == isReversed(patient) ? "marked" : "plain" }
    } else if kind == .lastLayerRetraining {
      data["counterexamples"] = try writeCounterexamples(to: directory).lastPathComponent
    }
    try dataset.write(to: directory, seed: UInt64(seed))

    var mitigation: YAMLFields = ["type": kind.name]
    // The default fill would also exchange the brightness of the discs.
    if kind.fields.contains(.fill) { mitigation["fill"] = draw.one(of: ["exchange", "noise"]) }
    var arm: YAMLFields = ["name": "arm", "mitigation": "\(mitigation)"]
    let isProbe = kind == .camVariance || kind == .regionEnsemble || (!kind.addsLossTerm && draw.chance(0.3))
    arm["trainable_layers"] = isProbe ? "head" : draw.one(of: ["all", "all", "conv2"])
    let descent = "epochs: 8\nbatch_size: 12\nlearning_rate: 0.01\nlast_layer_init: uniform"
    return """
      name: patients
      seed: \(seed)
      \(try MarkedPatients.writeNetwork(head: isProbe ? "global average" : "pool", to: directory))
      \(isProbe ? "optimizer: lbfgs" : descent)
      trials_per_arm: 1
      evaluation: {methods: [hirescam], robustness: false, swap_test: never}
      experiments: [{name: discs, data: \(data), arms: [\(arm)]}]
      """
  }

  /// Writes images with misleading marks to a folder per class, and returns the folder of these.
  private func writeCounterexamples(to directory: URL) throws -> URL {
    let root = directory.appending(path: "reversed")
    try MarkedPatients(count: 20, isReversed: { _ in true }).write(to: directory, seed: .max)
    for image in 0..<60 {
      let folder = root.appending(path: ["healthy", "ill"][image / 3 % 2])
      try FileManager.default.createDirectory(at: folder, withIntermediateDirectories: true)
      let name = "\(image).png"
      try FileManager.default.moveItem(at: directory.appending(path: name), to: folder.appending(path: name))
    }
    return root
  }

  private func train(_ text: String, in sandbox: StudySandbox) throws -> (model: TrainedModel, sets: ImageSets) {
    let datasets = DatasetStore(cache: nil)
    let study = try StudyFile(text: text, name: "study.yaml", directory: sandbox.root).resolved(with: datasets)
    let trial = study.trials()[0]
    let model = try #require(try InProcessWorker(in: sandbox, datasets: datasets).train(trial)).model
    return (model, try ImageSets(ImageSets.Source(of: trial), from: datasets))
  }

  /// Returns whether patients get different logits from a model whose head gives all images the logits 0.
  private func tellsPatientsApartWithoutHead(_ model: TrainedModel, in images: ImageDataset) throws -> Bool {
    let fitted = model.branches[0].network
    var parameters = fitted.parameters
    for name in fitted.network.headParameterNames {
      parameters[name] = Tensor(repeating: 0, parameters[name].shape)
    }
    var blind = model
    blind.branches[0] = Branch(network: FittedNetwork(fitted.network, parameters))
    blind.branches[0].patientClassifier = model.branches[0].patientClassifier
    let decisions = try Predictions.all(of: [blind], for: BatchedImages(images))[0].patients
    let logits: [[Float]] = images.imagesByPatient.filter { $0.count > 1 }.map { decisions[$0[0]].logits }
    return Set(logits).count > 1
  }

  /// Returns the accuracies on images and on patients. Each is the lower one of the validation and the test, since a
  /// model that takes the mark for the opposite class is not protected either.
  private func accuracies(of model: TrainedModel, on sets: ImageSets) throws -> (images: Double, patients: Double) {
    var lowest = (images: 1.0, patients: 1.0)
    for images in [sets.validation, sets.test] {
      func accuracy(of decisions: [Decision]) -> Double {
        Double(zip(decisions, images.classIndices).count { $0.classIndex == $1 }) / Double(images.count)
      }

      let predictions = try Predictions.all(of: [model], for: BatchedImages(images))[0]
      lowest.images = min(lowest.images, accuracy(of: predictions.images))
      lowest.patients = min(lowest.patients, accuracy(of: predictions.patients))
    }
    return lowest
  }
}
