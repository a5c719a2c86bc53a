import DatasetSources
import Documents
import Mitigations
import Networks

extension Arm {
  /// The fields that a study file may set for the study, an experiment or an arm. 0 and `none` switch a setting off, so
  /// that an arm can override an outer value.
  static let settings: [Setting<Arm>] = [
    Setting("classification_loss", "`cross_entropy` (default), `sigmoid_cross_entropy` or `mse`.") {
      $0.classificationLoss = try $1.choice(ClassificationLossKind.self)
    },
    Setting(
      "class_weights",
      """
      The weights of the classes in the classification loss: `none`, `balanced` (inversely proportional to the number \
      of training images), or a number per class, such as `[1, 3]`. The default is `balanced` with `lbfgs` and with an \
      additive head, and otherwise `none`. As in PyTorch, the loss is the weighted mean over each batch. Validation \
      and test losses are not weighted.
      """
    ) { $0.classWeights = try ClassWeights($1) },
    Setting(
      "label_smoothing",
      "For `cross_entropy`, the fraction of each label that is distributed over all classes; 0 by default."
    ) { $0.labelSmoothing = try $1.positiveNumber(in: StudyLimits.fraction) },
    Setting(
      "mitigation",
      """
      The method against shortcuts: `none` (default), [`recommended`](mitigations.md), the name of a \
      [type](reference-mitigations.md), the fields below, or a list of these, which are applied together.
      """
    ) { try $0.readMitigations($1) },
    Setting(
      "trainable_layers",
      """
      `all` (default), `head` (the dense layers at the end), or a layer such as `layer4`, which is trained with all \
      later ones. Other layers are frozen.
      """
    ) { $0.trainableLayers = try TrainableLayers($1) },
    Setting(
      "head",
      """
      `linear`, the network's own, or [`additive`](heatmap-losses.md#the-additive-head), whose logits are the mean of \
      those of its cells, and whose map is the target layer. That is the default for a loss on heatmaps with a frozen \
      network, unless `target_layers` is set.
      """
    ) { $0.head = try $1.choice(HeadKind.self) == .additive ? .additive : nil },
    Setting(
      "last_layer_init",
      """
      The initial weights of the layer that computes the logits: `near_zero`, or `uniform` as in PyTorch. The default \
      is `uniform` with formulas and the losses `contrastive`, `energy`, `l1` and `dice`, and otherwise `near_zero`. \
      Set it for the whole study, so that arms differ only in their losses.
      """
    ) { $0.lastLayerInit = try $1.choice(LastLayerInit.self) },
    Setting(
      "batch_norm",
      """
      The statistics that batch normalization uses in training: `batch` (default), or `frozen`, the running statistics \
      of the weights file, which is better for small batches.
      """
    ) { $0.batchNorm = try $1.choice(BatchNormMode.self) },
    Setting(
      "optimizer",
      """
      `adam`, `adamw`, `sgd` (with momentum 0.9), or `lbfgs`, which solves for a linear head on frozen features. That \
      is the default for such a head, unless a field for gradient descent, such as `epochs`, is set. Otherwise, the \
      default is `adam` if `learning_rate` is set, or else `adamw`.
      """
    ) { $0.optimizer = try $1.choice(OptimizerKind.self) },
    Setting(
      "weight_decay",
      """
      For `adamw` and `sgd`, as in PyTorch. The default is 0 for `sgd` and 0.01 for `adamw`, or 0.1 for the head of a \
      pretrained network with the default learning rate.
      """
    ) { $0.weightDecay = try $1.positiveNumber(in: StudyLimits.weightDecay) },
    Setting(
      "learning_rate",
      """
      A number, or a search: `{sampler: random, low: 1e-4, high: 1e-2}` (log-uniform), `sobol` (evenly spaced) or \
      `bayesian` (learns from finished trials) with the same fields, or `{sampler: grid, values: [...]}`. The default \
      is 1e-3 for random weights, 3e-4 for fine-tuning, and 2e-2 for the head of a pretrained network, or 3e-3 if it \
      is additive.
      """
    ) { $0.learningRate = try LearningRateSampler($1) },
    Setting(
      "lr_multipliers",
      """
      Factors of the learning rate, such as `{all: 0.1, layer4: 0.3, head: 1}`. Each applies from its layer to the \
      next one that is listed.
      """
    ) { $0.learningRateMultipliers = try LearningRateMultiplier.list($1) },
    Setting(
      "lr_schedule",
      """
      `constant`, or `{warmup_ratio: 0.1, decay: linear}`, which is the default unless `learning_rate` is set. \
      `warmup_ratio` is the fraction of the steps in which the rate rises linearly; 0 if the mapping leaves it \
      out. `decay` is required: `none`, or `linear` or `cosine` for a decay to zero.
      """
    ) { $0.learningRateSchedule = try LearningRateSchedule($1) },
    Setting("max_grad_norm", "Larger gradients are scaled to this norm; 0 (default) for no limit.") {
      $0.maxGradientNorm = try $1.positiveNumber(in: StudyLimits.gradientNorm)
    },
    Setting(
      "ema",
      """
      The decay of an exponential moving average of the weights, such as `0.999`; 0 (default) for none. The averaged \
      weights are evaluated and saved.
      """
    ) { $0.averageDecay = try $1.positiveNumber(in: StudyLimits.fraction) },
    Setting("epochs", "The number of epochs. The default depends on the weights and on the number of images.") {
      $0.epochs = try $1.integer(in: StudyLimits.epochs)
    },
    Setting(
      "patience",
      """
      Ends the training after this number of epochs without a higher accuracy, as for `keep`; `none` by default. \
      `lr_schedule` still refers to all `epochs`.
      """
    ) { $0.patience = try $1.node.text == "none" ? nil : $1.integer(in: StudyLimits.epochs) },
    Setting(
      "keep",
      """
      The epoch whose weights are tested and saved: `last` (default), or `best`, the one with the highest accuracy on \
      validation images. With masks, this is the robust accuracy.
      """
    ) { $0.keep = try $1.choice(KeptEpoch.self) },
    Setting("batch_size", "Images per step. The default depends on the weights and on the number of images.") {
      $0.batchSize = try $1.integer(in: StudyLimits.batchSize)
    },
    Setting(
      "refit",
      """
      Whether the head is trained again before the test, on the training and validation images together. This needs a \
      head on frozen features in a cross-validation, without `keep` and `patience`. It is the default if all arms meet \
      these conditions, so that all arms learn from the same images.
      """
    ) { $0.refit = try $1.bool() },
  ]

  /// The fields that have an effect only if a model is trained in steps.
  private static let stepFieldNames = [
    "label_smoothing", "weight_decay", "learning_rate", "lr_multipliers", "lr_schedule", "max_grad_norm", "ema",
    "epochs", "patience", "keep", "batch_size",
  ]

  package static let fields = settings.map(\.definition)

  /// The own fields of each arm in the field `arms`. Finds errors even if no experiment uses an arm.
  static func list(_ field: StudyField) throws -> [StudyFields] {
    // Unique even if case is ignored, as some file systems do.
    var names: Set<String> = []
    return try field.items(expected: "arms").map { item in
      let fields = try item.fields(known: ["name"] + Self.fields.names + ArmFields.modelNames)
      let name = try fields.required("name").name()
      guard names.insert(name.lowercased()).inserted else {
        throw try fields.required("name").error("duplicate arm \(StudyField.quoted(name))")
      }
      try Experiment.check(fields)
      return fields
    }
  }

  /// - Parameters:
  ///   - experiment: the experiment with the arm's model.
  ///   - network: `nil` if it is unknown, since the files that define it have not been read.
  ///   - isPretrained: whether the network starts from pretrained weights.
  init(_ armFields: ArmFields, in experiment: Experiment, network: Network?, isPretrained: Bool) throws {
    let fields = armFields.fields
    let field = fields.mapping
    self.init(name: armFields.name)
    sweep = armFields.sweep
    try fields.read(Self.settings, into: &self)
    try resolveRecommendation(for: experiment.source, isPretrained: isPretrained, at: field)
    if fields["head"] == nil, isPretrained, experiment.targetLayers == nil, suitsAdditiveHead { head = .additive }
    setDefaults(except: fields, isPretrained: isPretrained, imageCount: experiment.images.training)
    if let error = network.flatMap(additiveHeadError) { throw field.error("head: \(error)") }
    if let network { try chooseSolver(fields, in: experiment, backbone: network, isPretrained: isPretrained) }
    if refit, let obstacle = obstacleToRefitting(in: experiment, isPretrained: isPretrained) {
      throw field.error("`refit` \(obstacle)")
    }
    if !isSolved { try armFields.readRanges(into: &self) }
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
      try classWeights.check(field, classCount: network?.classCount, batchSize: isSolved ? .max : batchSize)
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

  /// Whether a loss on the default heatmaps is to change nothing but the head.
  private var suitsAdditiveHead: Bool {
    let losses = mitigations.filter(\.type.usesActivationMaps)
    return trainableLayers == .head && optimizer != .lbfgs && !losses.isEmpty
      && losses.allSatisfy(\.targetLayers.isEmpty)
      && !mitigations.contains(where: \.replacesHead)
  }

  private mutating func readMitigations(_ field: StudyField) throws {
    mitigations = try MitigationSettings.list(field)
    recommendedIndex = try MitigationSettings.recommendedIndex(in: field)
  }

  /// Replaces `recommended` by the best mitigation for the kind of masks and of network. No image takes part in this.
  private mutating func resolveRecommendation(for source: ImageSource, isPretrained: Bool, at field: StudyField) throws
  {
    guard let recommendedIndex else { return }
    let marksObjects = source.mayHaveMasks && !source.format.masksMarkIrrelevantRegion
    let isFrozen = isPretrained && trainableLayers == .head
    let type = MitigationKind.recommended(masksMarkObjects: marksObjects, isBackboneFrozen: isFrozen)
    mitigations[recommendedIndex] = MitigationSettings(type)
    // Without classes, the images have not been read.
    guard mitigations.count(where: { $0.type == type }) == 1 || source.format.classes.isEmpty else {
      throw field.error("mitigation: `recommended` means `\(type.name)`, which is also listed; remove one")
    }
  }

  /// Solves for the head if the study file says so, or if that is possible and the file does not ask for steps. With
  /// `optimizer: lbfgs`, the fields that configure steps are meant for other arms, and are ignored.
  private mutating func chooseSolver(
    _ fields: StudyFields, in experiment: Experiment, backbone: Network, isPretrained: Bool
  ) throws {
    let asksForSteps = (Self.stepFieldNames + ["optimizer"]).contains { fields[$0] != nil }
    guard isSolved || !asksForSteps else { return }
    if let obstacle = obstacleToSolving(in: experiment, backbone: backbone, isPretrained: isPretrained) {
      if isSolved { throw fields.mapping.error("`optimizer: lbfgs` \(obstacle); set `optimizer: adamw`") }
      return
    }
    // A mitigation weight is searched together with the learning rate.
    guard isSolved || mitigationWeightRange == nil else { return }
    var solved = Arm(
      name: name, mitigations: mitigations, trainableLayers: .head, optimizer: .lbfgs, learningRate: .grid([0]),
      epochs: 1, batchSize: 1)
    solved.recommendedIndex = recommendedIndex
    solved.classWeights = fields["class_weights"] == nil ? .balanced : classWeights
    solved.batchNorm = batchNorm
    solved.refit = refit
    solved.sweep = sweep
    self = solved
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
      if trainsPretrainedHead, head == .additive {
        // These defaults were chosen by the robust accuracy of validation images; see `heatmap-losses.md`.
        (3e-3, epochCount(3_000, in: 4...12), 16)
      } else if trainsPretrainedHead {
        // These defaults and the weight decay below were chosen on the features of eight datasets, listed in
        // `pretrained.md`.
        (2e-2, epochCount(20_000, in: 20...60), 32)
      } else if isPretrained {
        (3e-4, epochCount(6_000, in: 3...10), 16)
      } else {
        (1e-3, epochCount(15_000, in: 2...20), batchSizeFromScratch)
      }
    if fields["epochs"] == nil { epochs = defaults.epochs }
    if fields["batch_size"] == nil { batchSize = min(defaults.batchSize, max(imageCount / 4, 1)) }
    if lastLayerInit == nil, mitigations.contains(where: \.type.needsUniformLastLayer) { lastLayerInit = .uniform }
    if fields["class_weights"] == nil, head == .additive, batchSize > 1 { classWeights = .balanced }
    for index in mitigations.indices where head == .additive && mitigations[index].type.usesActivationMaps {
      // Otherwise, the loss silences some heads before they have learned the classes.
      let delay = (epochs + 3) / 6
      if mitigations[index].startEpoch == nil, delay > 0 { mitigations[index].startEpoch = delay }
    }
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
  /// Returns the number in the field, or `nil` for 0, which switches a setting off.
  fileprivate func positiveNumber(in range: ClosedRange<Double>) throws -> Double? {
    let value = try number(in: range)
    return value > 0 ? value : nil
  }
}
