import Attribution
import Images
import Networks
import Statistics

/// The model of one trial: everything that turns prepared images into decisions about them and their patients.
///
/// Each part is fitted on training data. The test of the trial, `heatsweep test`, `heatsweep predict` and all figures
/// apply it through this type, and none of them shows it a mask.
package struct TrainedModel: Codable, Sendable {
  /// The branches, of which there is at least one.
  package var branches: [Branch]

  /// Weights each slice of a volume by the area of the region that it finds there; `nil` for equal weights.
  package var sliceLocalizer: RegionLocalizer?

  package var rule: DecisionRule

  /// The decision rule for patients; `nil` if the training images had no patients with several images. Patients are
  /// then decided like images.
  package var patientRule: DecisionRule?

  /// Marks out-of-distribution images by the features of `firstNetwork`; `nil` if the model had too few patients, or
  /// comes from another program.
  package var oodDetector: OODDetector?

  /// The images that the model or its initial weights were trained on. Files have them in their metadata, where a
  /// study finds them if it only reads the weights.
  package var trainingImages = ImageHashes()

  private enum CodingKeys: CodingKey {
    case branches, sliceLocalizer, rule, patientRule, oodDetector
  }

  /// The model's outputs for one image, from which the decisions on the image and on its patient are computed.
  package struct Observation: Sendable {
    /// The outputs, one per branch.
    let outputs: [Branch.Output]

    /// The view of the image; empty if it is unknown.
    let view: String

    /// The weight of this image when the images of its patient are combined.
    let weight: Float

    /// The logits before the calibration.
    package var logits: [Float] { [Float](meanOf: outputs.map(\.logits)) }
  }

  /// Creates a model that predicts the class with the largest logit.
  package init(branches: [Branch]) {
    self.branches = branches
    rule = DecisionRule(classCount: branches[0].network.network.classCount)
  }

  /// Creates a model that predicts the class with the largest logit of a network.
  package init(_ network: Network, _ parameters: Parameters) {
    self.init(branches: [Branch(network: FittedNetwork(network, parameters))])
  }

  package func observations(of batch: ImageBatch) throws -> [Observation] {
    let outputs = try branches.map { try $0.outputs(for: batch) }
    let images = try batch.images()
    let weights = images[0].hasPatients ? try sliceLocalizer?.maps(in: batch).map(\.softArea) : nil
    return images.enumerated().map { row, image in
      Observation(outputs: outputs.map { $0[row] }, view: image.viewNames.first ?? "", weight: weights?[row] ?? 1)
    }
  }

  package func decisions(for batch: ImageBatch) throws -> [Decision] {
    try observations(of: batch).map { rule($0.logits) }
  }

  /// Returns how far each image is out-of-distribution; empty if the model cannot tell.
  package func oodLevels(in batch: ImageBatch) throws -> [OODLevel] {
    try oodDetector?.oodLevels(in: firstInput(batch), by: firstNetwork) ?? []
  }

  /// The network that sees each image first, and so sees all that the model sees of it.
  package var firstNetwork: FittedNetwork { branches[0].networks[0] }

  /// Returns the images that `firstNetwork` gets.
  /// - Precondition: the batch outlives the result.
  package func firstInput(_ batch: ImageBatch) -> ImageBatch {
    branches[0].steps.prefix { $0.base.networks.isEmpty }.reduce(batch) { $0.applying($1.base) }
  }

  /// Returns the decision on a patient, by all of their images.
  ///
  /// A patient with one image is calibrated like all others, since their probabilities are ranked together.
  func decision(forPatient observations: [Observation]) -> Decision {
    let rule = knowsView(among: observations.map(\.view)) ? patientRule ?? rule : rule
    return rule(logits(ofPatient: observations))
  }

  /// Returns the logits of a patient before the calibration.
  package func logits(ofPatient observations: [Observation]) -> [Float] {
    let byBranch = branches.enumerated().map { index, branch in
      branch.patientClassifier?.logits(for: observations, branch: index)
        ?? [Float](meanOf: observations.map { $0.outputs[index].logits }, weights: observations.map(\.weight))
    }
    return [Float](meanOf: byBranch)
  }

  /// Returns whether a patient gets a class. That is not so if the classes differed among the images of a training or
  /// validation patient, which has left the model without a `patientRule`.
  /// - Parameter format: that of the training images.
  package func classifiesPatients(of format: ImageFormat) -> Bool {
    patientRule != nil || (format.patients.maxFileCount <= 1 && !format.hasVolumes)
  }

  /// Returns whether a patient with images of these views is classified as the training patients were.
  package func knowsView(among views: [String]) -> Bool {
    branches.allSatisfy { $0.patientClassifier?.knowsView(among: views) ?? true }
  }

  /// Returns a heatmap for each class in each request; `nil` for a map without a positive value.
  package func heatmaps(_ requests: [HeatmapRequest], for batch: ImageBatch) throws -> [[UpsampledMap?]] {
    try [self].heatmaps(requests, for: batch)
  }

  /// Returns the region that the model finds in each image; `nil` if it looks for none.
  package func regions(in batch: ImageBatch) throws -> [RegionMap]? {
    for branch in branches {
      if let regions = try branch.regions(in: batch) { return regions }
    }
    return nil
  }

  /// The network of a model that is nothing else up to its calibration; `nil` if it has steps or several branches.
  package var singleStageNetwork: FittedNetwork? {
    branches.count == 1 && branches[0].steps.isEmpty ? branches[0].network : nil
  }

  package var hasPatientClassifier: Bool { branches.contains { $0.patientClassifier != nil } }

  /// Whether decisions on patients take more than the mean logits of their images.
  package var hasPatientAggregation: Bool { hasPatientClassifier || sliceLocalizer != nil || patientRule != nil }

  /// Returns the model with the thresholds for a sensitivity; `nil` unless it has two classes and held-out positives.
  package func withSensitivity(_ sensitivity: Double, positiveClass: Int) -> TrainedModel? {
    guard let rule = rule.withSensitivity(sensitivity, positiveClass: positiveClass) else { return nil }
    var model = self
    model.rule = rule
    model.patientRule = patientRule.map { $0.withSensitivity(sensitivity, positiveClass: positiveClass) ?? $0 }
    return model
  }

  /// All networks that the model runs.
  package var networks: [FittedNetwork] { branches.flatMap(\.networks) + [sliceLocalizer?.network].compactMap(\.self) }

  /// Whether the model, which may come from a file, can be applied to images of a format.
  package func fits(_ format: ImageFormat) -> Bool {
    let classCount = format.classes.count
    let takesImages = networks.map(\.network).allSatisfy { network in
      network.imageHeight == format.height && network.imageWidth == format.width
        && (format.channels == 1 || network.imageChannels == format.channels)
    }
    let hasBranches = !branches.isEmpty && branches.allSatisfy { $0.isValid(classCount: classCount) }
    return hasBranches && takesImages && oodDetector?.fits(firstNetwork.network) != false
      && [rule, patientRule].allSatisfy { $0?.isValid(classCount: classCount) != false }
  }
}
