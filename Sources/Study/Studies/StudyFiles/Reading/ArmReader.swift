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

  /// - Parameter ranges: the ranges of the search space. In `fields`, each is replaced by its upper bound.
  func arm(named name: String, ranges: [SearchDimension]) throws -> Arm {
    var arm = try armWithDefaults(named: name)
    // The pruner decides whether `grace_period` is read.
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
  /// A study file is first checked without any other file. The network, and so the default optimizer, may then be
  /// unknown, and all settings count.
  func usedSettings(of arm: Arm) -> [ArmSetting] {
    let isOptimizerKnown = model.network != nil || fields["optimizer"] != nil
    return isOptimizerKnown ? ArmSetting.all.filter(arm.uses) : ArmSetting.all
  }

  /// Reads only the settings that defaults may follow, so that no other field can change one.
  private func armWithDefaults(named name: String) throws -> Arm {
    // A linear probe has none of these three settings (see `Arm.uses`), and is stored and hashed with these values.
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
    // A default is stored in one way, whether it is written or not, so that writing it keeps the results of a study.
    for index in arm.mitigations.indices where arm.mitigations[index].targetLayers == model.network?.attributionLayers {
      arm.mitigations[index].targetLayers = []
    }
  }

  /// Returns the meaning of `mitigation: recommended`. Without masks, a transformer's attention can mark the objects.
  private func recommendedMitigation(for arm: Arm) -> [MitigationSettings] {
    let source = experiment.source
    let hasAttention = arm.isPretrained && model.network?.hasAttentionOverFeatureMap == true
    let masksMarkObjects = source.mayHaveMasks ? !source.format.masksMarkIrrelevantRegion : hasAttention
    return MitigationSettings.recommended(
      masksMarkObjects: masksMarkObjects, isPretrained: arm.isPretrained, isBackboneFrozen: arm.trainsPretrainedHead)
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

  /// Throws if the lower bound of an integer range is invalid, such as fewer `epochs` than a mitigation is delayed by.
  private func validate(_ arm: Arm, atLowerBoundsOf ranges: [SearchDimension]) throws {
    for range in ranges {
      guard case .integer(let low, _) = range.distribution else { continue }
      var lowest = arm
      NumericSetting(named: range.name)?.apply(&lowest, Double(low))
      try validate(lowest)
    }
  }
}
