import Demos
import Documents
import Files
import Images
import Search

extension Trial {
  /// The SHA-256 digest of everything that determines the trained model, in hexadecimal digits.
  ///
  /// If a study file is edited, a trial reuses the result of a stored trial with the same identity. The identity
  /// therefore excludes names, paths, the number of trials and the evaluation settings. It also excludes the device,
  /// which affects only rounding, but includes `instruction_set`, with which the user asks for identical rounding.
  package var identity: String {
    let lines = trainingInputs.map { "\($0.field) \($0.json)\n" }.joined()
    // If the sampler picks a categorical value only when the trial starts, all candidate configurations are hashed.
    return sha256((lines + (alternativesDigest ?? "")).utf8)
  }

  /// Returns the changes since an earlier trial that require retraining.
  package func trainingChanges(since old: Trial) -> [SettingChange] {
    // A changed seed is reported alone, since it also changes all sampled values.
    guard seed == old.seed else { return [SettingChange("seed")] }
    let changedInputs = zip(old.trainingInputs, trainingInputs).filter { $0.json != $1.json }
    let changes = changedInputs.flatMap { old, new in new.changes(since: old) }.uniqued()
    if changes.isEmpty, alternativesDigest != old.alternativesDigest {
      return [SettingChange("sampler", .withinChoice)]
    }
    return changes
  }

  /// The values that are hashed into `identity`, except `alternativesDigest`, which belongs to no single field.
  ///
  /// Identities are saved with results. Changing these inputs, their order or their `Codable` encoding therefore needs
  /// a migration in `StoreFormat`. `CompatibilityTests` detects such changes.
  private var trainingInputs: [TrainingInput] {
    let images = experiment.images
    let counts = [("training", images.training), ("validation", images.validation), ("test", images.test)]
    return [
      TrainingInput(field: "seed", value: [seed, imageSeed]),
      imageSourceInput,
      TrainingInput(field: "group", value: groupDigest),
      TrainingInput(field: "images", value: images, displayValues: { counts.map { ("images.\($0)", "\($1)") } }),
      TrainingInput(field: "precision", value: experiment.usesBFloat16),
      TrainingInput(field: "instruction_set", value: instructionSet),
      searchSpaceInput,
    ] + arm.settingInputs
  }

  /// The search space of a Bayesian sampler, which is hashed since the trial's values are unknown until the trial
  /// begins.
  private var searchSpaceInput: TrainingInput {
    let space = arm.isAdaptive ? arm.searchSpace : SearchSpace()
    return TrainingInput(field: "sampler", value: space, displayValues: { space.dimensions.map { ($0.name, "\($0)") } })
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
      return TrainingInput(field: "scenario", value: generator.mappingPath { _ in "" })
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
    ArmSetting.all.map { setting in
      TrainingInput(field: setting.name, value: setting.hashInput(self)) {
        setting.columns.compactMap { column in column.valueInArm(self).map { (column.field, "\($0)") } }
      }
    }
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
