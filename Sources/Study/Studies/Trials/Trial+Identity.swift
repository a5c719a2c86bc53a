import Documents
import Files
import Images
import Search

extension Trial {
  /// The SHA-256 digest of everything that determines the trained model, in hexadecimal digits.
  ///
  /// If a study grows, a trial keeps the result of the stored trial with the same identity. The identity excludes
  /// names, paths, the number of trials and the evaluation settings. It also excludes the device, which affects only
  /// rounding, but includes `instruction_set`, with which the user asks for identical rounding.
  package var identity: String {
    let lines = trainingInputs.map { "\($0.field) \($0.json)\n" }.joined()
    // If the sampler picks a categorical value only when the trial starts, all candidate configurations are hashed.
    return sha256((lines + (alternativesDigest ?? "")).utf8)
  }

  /// The values that are hashed into `identity`, except `alternativesDigest`, which belongs to no single field.
  ///
  /// Identities are saved with results. Changing these inputs, their order or their `Codable` encoding therefore needs
  /// a migration in `StoreFormat`. `CompatibilityTests` detects such changes.
  private var trainingInputs: [TrainingInput] {
    [
      TrainingInput(field: "seed", value: [seed, imageSeed]),
      imageSourceInput,
      TrainingInput(field: "group", value: groupDigest),
      TrainingInput(field: "images", value: experiment.images),
      experiment.usedPrecision == .int16
        ? TrainingInput(field: "precision", value: experiment.usedPrecision)
        : TrainingInput(field: "precision", value: experiment.usedPrecision == .bfloat16),
      TrainingInput(field: "instruction_set", value: instructionSet),
      // The values of a Bayesian sampler are unknown until the trial begins, so its search space is hashed.
      TrainingInput(field: "sampler", value: arm.isAdaptive ? arm.searchSpace : SearchSpace()),
    ] + arm.settingInputs
  }

  /// The digest of the images' group labels; `nil` if training does not depend on the groups.
  private var groupDigest: String? {
    let mayUseGroups = arm.alwaysUsesGroups(of: experiment.source.format) || hasDeferredChoice
    // Counterexamples (bias-conflicting samples) are excluded from ordinary training, which affects every arm.
    let hasCounterexamples = experiment.source.format.groups == CounterexampleGroup.names
    return mayUseGroups || hasCounterexamples ? experiment.source.customDataset?.group?.digest : nil
  }

  /// The images, identified by their contents and not by their location.
  private var imageSourceInput: TrainingInput {
    switch experiment.source {
    case .generated(let generator):
      return TrainingInput(field: "scenario", value: generator)
    case .custom(let dataset):
      var format = dataset.format
      format.groups = nil  // `groupDigest` covers them if they matter.
      format.positiveClass = ImageFormat.defaultPositiveClass
      let contents = DatasetContents(digest: dataset.digest, format: format, folds: dataset.foldCounts, fold: fold)
      return TrainingInput(field: "data", value: contents)
    }
  }
}

extension Arm {
  fileprivate var settingInputs: [TrainingInput] {
    ArmSetting.all.filter(\.isHashed).map { TrainingInput(field: $0.name, value: $0.hashInput(self)) }
  }

  /// The value of `Trial.alternativesDigest` for the trials of this arm.
  var alternativesDigest: String? {
    guard isAdaptive, !otherAlternatives.isEmpty else { return nil }
    let inputs = alternatives.flatMap(\.settingInputs)
    return sha256(inputs.map(\.json).joined(separator: "\n").utf8)
  }
}

/// The values that identify which images of a user's dataset a trial is trained on.
private struct DatasetContents: Encodable {
  let digest: String
  let format: ImageFormat
  let folds: [ImageCounts]?
  let fold: Int?
}
