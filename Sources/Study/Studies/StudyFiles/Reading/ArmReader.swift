import DatasetSources
import Documents
import Files
import Images
import Mitigations
import Networks
import Search

extension Arm {
  package static let fields = ArmSetting.all.map(\.definition)
}

/// Reads the settings of an arm, resolves its defaults, and validates it against its network and dataset.
struct ArmReader {
  /// The fields of the arm, with a single value in place of each grid or distribution.
  let fields: DocumentFields

  let model: ArmModel
  let experiment: Experiment

  /// - Parameter ranges: the numeric ranges of the search space. In `fields`, each range is replaced by its upper
  ///   bound.
  func arm(named name: String, ranges: [SearchDimension]) throws -> Arm {
    var arm = try armWithDefaults(named: name)
    // `pruner` is read first, since it determines whether `grace_period` is among the used settings.
    arm.pruner = try fields["pruner"]?.choice(PrunerKind.self) ?? arm.pruner
    let defaultMultipliers = arm.learningRateMultipliers
    try fields.read(usedSettings(of: arm).compactMap(\.reader), into: &arm)
    if let field = fields["lr_multipliers"], !arm.isLinearProbe {
      arm.learningRateMultipliers = try LearningRateMultiplier.list(field, defaults: defaultMultipliers)
    }
    try readMitigations(into: &arm)
    if let field = fields["class_weights"] {
      let labels = experiment.source.labelSet.map { $0.labels + $0.omitted } ?? []
      arm.classWeights = try ClassWeights(
        field, classes: experiment.source.format.classes, ofOtherLabels: labels.flatMap(MultiLabel.classes))
    }
    try validate(arm)
    if !arm.isLinearProbe { try validate(arm, atLowerBoundsOf: ranges) }
    return arm
  }

  /// Returns the settings that have an effect on an arm.
  ///
  /// When a study file is first checked, no other file is read, so the network and the default optimizer may be
  /// unknown. In that case, all settings are returned.
  func usedSettings(of arm: Arm) -> [ArmSetting] {
    let isOptimizerKnown = model.network != nil || fields["optimizer"] != nil
    return isOptimizerKnown ? ArmSetting.all.filter(arm.uses) : ArmSetting.all
  }

  /// Returns an arm with default values. Only the fields on which defaults may depend are read, so that no other field
  /// can change a default.
  private func armWithDefaults(named name: String) throws -> Arm {
    // A linear probe ignores the learning rate, the epochs and the batch size (see `Arm.uses`), and is stored and
    // hashed with these placeholder values.
    var arm = Arm(name: name, learningRate: 0, epochs: 1, batchSize: 1)
    arm.model = model.kind
    arm.targetLayers = model.targetLayers
    arm.globalPool = model.globalPool
    arm.weights = model.weights
    arm.inputNormalization = model.inputNormalization
    arm.trainableLayers = try fields["trainable_layers"].map(TrainableLayers.init) ?? .all
    arm.optimizer = try fields["optimizer"]?.choice(OptimizerKind.self) ?? arm.defaultOptimizer(on: model.network)
    arm.applyDefaults(on: model.network, in: experiment)
    return arm
  }

  private func readMitigations(into arm: inout Arm) throws {
    let requested = try fields[ArmSetting.mitigationName].map(RequestedMitigation.list) ?? []
    let recommended = recommendedMitigation(for: arm)
    arm.mitigations = requested.flatMap { $0.settings.map { [$0] } ?? recommended }
    if recommended.allSatisfy(arm.mitigations.contains) { arm.recommendation = recommended.map(\.type) }
    for index in arm.mitigations.indices where arm.mitigations[index].type.effects.contains(.cropsToRegion) {
      arm.mitigations[index].centerBox = experiment.source.region.centerBox
    }
    // Target layers that equal the default are stored as if they were not set, so that spelling out the default in the
    // study file does not invalidate existing results.
    for index in arm.mitigations.indices where arm.mitigations[index].targetLayers == model.network?.attributionLayers {
      arm.mitigations[index].targetLayers = []
    }
  }

  /// Returns the mitigations that `mitigation: recommended` resolves to.
  private func recommendedMitigation(for arm: Arm) -> [MitigationSettings] {
    let source = experiment.source
    guard source.region.centerBox == nil else { return [MitigationSettings(.secondPass)] }
    return MitigationSettings.recommended(
      masksMarkObjects: !source.format.masksMarkIrrelevantRegion, isPretrained: arm.isPretrained,
      isBackboneFrozen: arm.trainsPretrainedHead)
  }

  /// Throws if the settings conflict with each other, the network or the dataset.
  private func validate(_ arm: Arm) throws {
    let network = model.network
    if let error = arm.validationError(in: experiment, network: network) { throw fields.mapping.error(error) }
    try arm.classWeights.check(
      fields["class_weights"] ?? fields.mapping, classCount: network?.classCount,
      batchSize: arm.isLinearProbe ? nil : arm.batchSize)
    if let network, let error = arm.mitigations.map({ arm.noEffectError(of: $0, in: network) }).firstError {
      throw fields.mapping.error(error)
    }
  }

  /// Throws if the arm is invalid at the lower bound of an integer range, for example if the lowest `epochs` does not
  /// exceed a mitigation's `delay_epochs`.
  private func validate(_ arm: Arm, atLowerBoundsOf ranges: [SearchDimension]) throws {
    for range in ranges {
      guard case .integer(let low, _) = range.distribution else { continue }
      var lowest = arm
      NumericSetting(named: range.name)?.apply(&lowest, Double(low))
      try validate(lowest)
    }
  }
}
