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
  func settings(ranges: [SearchDimension]) throws -> TrainingSettings {
    var settings = try defaults()
    // `pruner` is read first, since it determines whether `grace_period` is among the used settings.
    settings.pruner = try fields["pruner"]?.choice(PrunerKind.self) ?? settings.pruner
    let defaultMultipliers = settings.learningRateMultipliers
    try fields.read(ArmSetting.all.filter(settings.uses).compactMap(\.reader), into: &settings)
    if let field = fields["lr_multipliers"], !settings.isLinearProbe {
      settings.learningRateMultipliers = try LearningRateMultiplier.list(field, defaults: defaultMultipliers)
    }
    try readMitigations(into: &settings)
    let defaultWeights = settings.classWeights
    settings.classWeights = try classWeights(of: experiment.source.format.classes) ?? defaultWeights
    if let group = experiment.source.labelSet?.group, group.labels.count > 1, canShareNetwork(settings) {
      settings.sharedLabels = try group.labels.map { label in
        SharedLabel(
          name: label, classWeights: try classWeights(of: MultiLabel.classes(of: label)) ?? defaultWeights,
          isUnguided: !settings.mitigations.isEmpty && group.unmasked.contains(label))
      }
    }
    try validate(settings)
    if !settings.isLinearProbe { try validate(settings, atLowerBoundsOf: ranges) }
    return settings
  }

  private func classWeights(of classes: [String]) throws -> ClassWeights? {
    let labels = experiment.source.labelSet.map { $0.labels + $0.omitted } ?? []
    return try fields["class_weights"].map {
      try ClassWeights($0, classes: classes, ofOtherLabels: labels.flatMap(MultiLabel.classes))
    }
  }

  /// Heads on frozen layers share those anyway.
  private func canShareNetwork(_ settings: TrainingSettings) -> Bool {
    settings.trainableLayers != .head && settings.mitigationOfOneLabel == nil
      && experiment.source.customDataset?.settings.balance != .oversample
  }

  /// Returns the default values. Only the fields on which defaults may depend are read, so that no other field
  /// can change a default.
  private func defaults() throws -> TrainingSettings {
    // A linear probe ignores the learning rate, the epochs and the batch size (see `uses`), and is stored and
    // hashed with these placeholder values.
    var settings = TrainingSettings(learningRate: 0, epochs: 1, batchSize: 1)
    settings.model = model.kind
    settings.targetLayers = model.targetLayers
    settings.globalPool = model.globalPool
    settings.weights = model.weights
    settings.inputNormalization = model.inputNormalization
    settings.trainableLayers = try fields["trainable_layers"].map(TrainableLayers.init) ?? .all
    settings.optimizer =
      try fields["optimizer"]?.choice(OptimizerKind.self) ?? settings.defaultOptimizer(on: model.network)
    settings.applyDefaults(on: model.network, in: experiment)
    return settings
  }

  private func readMitigations(into settings: inout TrainingSettings) throws {
    let requested = try fields[ArmSetting.mitigationName].map(RequestedMitigation.list) ?? []
    let recommended = recommendedMitigation(for: settings)
    settings.mitigations = requested.flatMap { $0.settings.map { [$0] } ?? recommended }
    if recommended.allSatisfy(settings.mitigations.contains) { settings.recommendation = recommended.map(\.type) }
    for index in settings.mitigations.indices where settings.mitigations[index].type.effects.contains(.cropsToRegion) {
      settings.mitigations[index].centerBox = experiment.source.region.centerBox
    }
    // Target layers that equal the default are stored as if they were not set, so that spelling out the default in the
    // study file does not invalidate existing results.
    for index in settings.mitigations.indices
    where settings.mitigations[index].targetLayers == model.network.attributionLayers {
      settings.mitigations[index].targetLayers = []
    }
  }

  /// Returns the mitigations that `mitigation: recommended` resolves to.
  private func recommendedMitigation(for settings: TrainingSettings) -> [MitigationSettings] {
    let source = experiment.source
    guard source.region.centerBox == nil else { return [MitigationSettings(.secondPass)] }
    return MitigationSettings.recommended(
      masksMarkObjects: !source.format.masksMarkIrrelevantRegion, isPretrained: settings.isPretrained,
      isBackboneFrozen: settings.trainsPretrainedHead)
  }

  /// Throws if the settings conflict with each other, the network or the dataset.
  private func validate(_ settings: TrainingSettings) throws {
    let network = model.network
    if let error = settings.validationError(in: experiment, network: network) { throw fields.mapping.error(error) }
    try settings.classWeights.check(
      fields["class_weights"] ?? fields.mapping, classCount: network.classCount,
      batchSize: settings.isLinearProbe ? nil : settings.batchSize)
    if let error = settings.mitigations.map({ settings.noEffectError(of: $0, in: network) }).firstError {
      throw fields.mapping.error(error)
    }
  }

  /// Throws if the arm is invalid at the lower bound of an integer range, for example if the lowest `epochs` does not
  /// exceed a mitigation's `delay_epochs`.
  private func validate(_ settings: TrainingSettings, atLowerBoundsOf ranges: [SearchDimension]) throws {
    for range in ranges {
      guard case .integer(let low, _) = range.distribution else { continue }
      var lowest = settings
      NumericSetting(named: range.name)?.apply(&lowest, Double(low))
      try validate(lowest)
    }
  }
}
