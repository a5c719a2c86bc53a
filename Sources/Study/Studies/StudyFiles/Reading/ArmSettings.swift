import DatasetSources
import Images
import Mitigations
import Networks

extension Arm {
  /// The fields that a study file may set for the study, an experiment or an arm. 0 and `none` switch a setting off, so
  /// that an arm can override an outer value.
  static let settings: SettingTable<Arm> = [
    ("classification_loss", { $0.classificationLoss = try $1.choice(ClassificationLossKind.self) }),
    ("class_weights", { $0.classWeights = try ClassWeights($1) }),
    ("label_smoothing", { $0.labelSmoothing = try $1.positiveNumber(in: StudyLimits.fraction) }),
    ("mitigation", { try $0.readMitigations($1) }),
    ("trainable_layers", { $0.trainableLayers = try TrainableLayers($1) }),
    ("last_layer_init", { $0.lastLayerInit = try $1.choice(LastLayerInit.self) }),
    ("batch_norm", { $0.batchNorm = try $1.choice(BatchNormMode.self) }),
    ("optimizer", { $0.optimizer = try $1.choice(OptimizerKind.self) }),
    ("weight_decay", { $0.weightDecay = try $1.positiveNumber(in: StudyLimits.weightDecay) }),
    ("learning_rate", { $0.learningRate = try LearningRateSampler($1) }),
    ("lr_multipliers", { $0.learningRateMultipliers = try LearningRateMultiplier.list($1) }),
    ("lr_schedule", { $0.learningRateSchedule = try LearningRateSchedule($1) }),
    ("max_grad_norm", { $0.maxGradientNorm = try $1.positiveNumber(in: StudyLimits.gradientNorm) }),
    ("ema", { $0.averageDecay = try $1.positiveNumber(in: StudyLimits.fraction) }),
    ("epochs", { $0.epochs = try $1.integer(in: StudyLimits.epochs) }),
    ("patience", { $0.patience = try $1.node.text == "none" ? nil : $1.integer(in: StudyLimits.epochs) }),
    ("keep", { $0.keep = try $1.choice(KeptEpoch.self) }),
    ("batch_size", { $0.batchSize = try $1.integer(in: StudyLimits.batchSize) }),
  ]

  static let fieldNames: [String] = settings.map { $0.name }

  /// The own fields of each arm in the field `arms`. Finds errors even if no experiment uses an arm.
  static func list(_ field: StudyField) throws -> [StudyFields] {
    // Unique even if case is ignored, as some file systems do.
    var names: Set<String> = []
    return try field.items(expected: "arms").map { item in
      let fields = try item.fields(known: ["name"] + fieldNames + ArmFields.modelNames)
      let name = try fields.required("name").name()
      guard names.insert(name.lowercased()).inserted else {
        throw try fields.required("name").error("duplicate arm \(StudyField.quoted(name))")
      }
      try Experiment.check(fields)
      return fields
    }
  }

  /// - Parameters:
  ///   - experiment: with the arm's model.
  ///   - network: `nil` if it is unknown, since the files that define it have not been read.
  ///   - isPretrained: whether the network starts from pretrained weights.
  init(_ armFields: ArmFields, in experiment: Experiment, network: Network?, isPretrained: Bool) throws {
    let fields = armFields.fields
    let field = fields.mapping
    self.init(name: armFields.name)
    sweep = armFields.sweep
    try fields.read(Self.settings, into: &self)
    try resolveRecommendation(for: experiment.source.format, isPretrained: isPretrained, at: field)
    setDefaults(except: fields, isPretrained: isPretrained, imageCount: experiment.images.training)
    try armFields.readRanges(into: &self)
    guard batchSize <= experiment.images.training else {
      throw field.error(
        """
        batch_size \(batchSize) is larger than the \(experiment.images.training) training images of experiment \
        `\(experiment.name)`
        """
      )
    }
    if let network {
      for mitigation in mitigations {
        if let error = network.layerNameError(in: mitigation.targetLayers) { throw field.error("mitigation: \(error)") }
        if let error = mitigation.unsupportedLayerError(in: network) { throw field.error(error) }
      }
      if let error = locatorError(in: network, format: experiment.source.format, isPretrained: isPretrained) {
        throw field.error(error)
      }
    }
    if let field = fields["class_weights"], let classWeights {
      try classWeights.check(field, classCount: network?.classCount, batchSize: batchSize)
    }
    if let reason = invalidCombination ?? network.flatMap({ layerError(in: $0) }) { throw field.error(reason) }
    for mitigation in mitigations {
      switch mitigation.implementation.requirement {
      case .masks: try experiment.source.requireMasks(for: "mitigation", at: field)
      case .counterexamples where experiment.source.customDataset?.settings.counterexampleFolder == nil:
        throw field.error("`\(mitigation.type.name)` needs images: set `counterexamples` in `data`")
      case .counterexamples, nil: break
      }
    }
  }

  private mutating func readMitigations(_ field: StudyField) throws {
    mitigations = try MitigationSettings.list(field)
    recommendedIndex = try MitigationSettings.recommendedIndex(in: field)
  }

  /// Replaces `recommended` by the best mitigation for the kind of masks and of network. No image takes part in this.
  private mutating func resolveRecommendation(for format: ImageFormat, isPretrained: Bool, at field: StudyField) throws
  {
    guard let recommendedIndex else { return }
    let type = Recommendation.candidates(
      masksMarkObjects: !format.masksMarkIrrelevantRegion, isBackboneFrozen: isPretrained && trainableLayers == .head)[
        0]
    mitigations[recommendedIndex] = MitigationSettings(type)
    // Without segments, the masks have not been read.
    guard mitigations.count(where: { $0.type == type }) == 1 || format.segments.isEmpty else {
      throw field.error("mitigation: `recommended` is `\(type.name)` here, which the list has already; remove one")
    }
  }

  /// Sets what the study file leaves out.
  private mutating func setDefaults(except fields: StudyFields, isPretrained: Bool, imageCount: Int) {
    func epochCount(_ imagesInTotal: Int, in range: ClosedRange<Int>) -> Int {
      min(max(imagesInTotal / max(imageCount, 1), range.lowerBound), range.upperBound)
    }

    let batchSizeFromScratch: Int =
      switch imageCount {
      case ..<2000: 8
      case ..<10_000: 16
      default: 32
      }
    let trainsPretrainedHead = isPretrained && trainableLayers == .head
    let defaults: (learningRate: Double, epochs: Int, batchSize: Int) =
      if trainsPretrainedHead {
        // Chosen, like the weight decay below, on the features of eight datasets, which `cluster/models.md` lists.
        (2e-2, epochCount(20_000, in: 20...60), 32)
      } else if isPretrained {
        (3e-4, epochCount(6_000, in: 3...10), 16)
      } else {
        (1e-3, epochCount(15_000, in: 2...20), batchSizeFromScratch)
      }
    if fields["epochs"] == nil { epochs = defaults.epochs }
    if fields["batch_size"] == nil { batchSize = min(defaults.batchSize, max(imageCount / 4, 1)) }
    if lastLayerInit == nil, mitigations.contains(where: \.type.needsUniformLastLayer) { lastLayerInit = .uniform }
    let hasDefaultRate = fields["learning_rate"] == nil
    // A learning rate in the file is for Adam with a constant rate, unless the file sets them as well.
    if hasDefaultRate {
      learningRate = .grid([defaults.learningRate])
      if fields["optimizer"] == nil { optimizer = .adamw }
      if fields["lr_schedule"] == nil { learningRateSchedule = LearningRateSchedule(warmupRatio: 0.1, decay: .linear) }
    }
    if fields["weight_decay"] == nil {
      let isTuned = hasDefaultRate && trainsPretrainedHead && optimizer == .adamw
      weightDecay = isTuned ? 0.1 : optimizer.defaultWeightDecay
    }
  }
}

extension StudyField {
  /// `nil` for 0, which switches a setting off.
  fileprivate func positiveNumber(in range: ClosedRange<Double>) throws -> Double? {
    let value = try number(in: range)
    return value > 0 ? value : nil
  }
}
