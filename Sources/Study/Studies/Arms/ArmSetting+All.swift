import Files
import Images
import Mitigations
import Networks

extension ArmSetting {
  /// All settings of arms. A study file may set them for the study, an experiment or an arm. Optional features have a
  /// value that switches them off, such as `none`, so that an arm can override an inherited value.
  ///
  /// The order of this array is the order of the settings in the manual, in tables, and in the names of the arms that a
  /// grid search generates.
  package static let all = modelSettings + lossSettings + optimizationSettings + searchSettings

  static let learningRateName = "learning_rate"
  static let mitigationName = "mitigation"

  static let globalPool: ArmSetting = {
    var setting = ArmSetting(
      "global_pool", \.globalPool, title: "input of the head",
      """
      What the head of a transformer reads: `avg` (the mean of the patches), `token` (the class token) or \
      `token_avg` (both). The default is `token_avg` with `trainable_layers: head`, and otherwise `avg`, with which \
      the heatmap accounts for the whole prediction.
      """,
      columns: [.text("global_pool") { $0.globalPool.rawValue }], checkedBy: { _ = try $0.choice(GlobalPool.self) })
    setting.appliesToModel = { $0.hasGlobalPool }
    return setting
  }()

  static let startFrom = search(
    "start_from", title: "first configurations",
    """
    A list of configurations that a search [tries first](searching.md#refining-a-search), like Ray Tune's \
    `points_to_evaluate`, such as `[{learning_rate: 0.003, mitigation.weight: 2}]`; `none` by default. The values \
    that a configuration lacks are sampled.
    """,
    text: { $0.startFrom.isEmpty ? "none" : $0.startFrom.map(\.yamlText).joined(separator: "+") },
    checkedBy: { _ = try $0.configurations() })

  private static let modelSettings: [ArmSetting] = [
    ArmSetting(
      "model", \.model,
      """
      A [network](networks.md): `compact` (default), `resnet18` and others by name, a pretrained one such as \
      `timm/resnet18.a1_in1k` or [`facebook/dinov2-base`](pretrained.md#foundation-models), its folder, \
      `{onnx: network.onnx}`, an exported `model.heatsweep`, or `{layers: [...]}`.
      """,
      columns: [.text("model") { $0.model.name }], checkedBy: { _ = try ModelField($0) }),
    ArmSetting(
      "target_layers", \.targetLayers, title: "heatmap layers",
      """
      The [layer](networks.md#target-layers) or list of layers whose class activation maps are used for losses and \
      evaluation; several maps are averaged. By default, the last layer of at least 5 x 5 pixels.
      """,
      columns: [.list("target_layers", ifEmpty: "default") { $0.targetLayers }],
      checkedBy: { _ = try $0.layerNames() }),
    ArmSetting(
      "weights", \.weights, title: "initial weights",
      """
      [Pretrained weights](pretrained.md) from the Hugging Face Hub, such as `timm/resnet18.a1_in1k`, a safetensors \
      file, or a folder with `model.safetensors`. `none` means random weights. `auto` (default) is the weights that \
      `model` names or contains, and otherwise `none`. The dense layers at the end are initialized randomly.
      """,
      columns: [.text("weights") { $0.weights?.title ?? "random" }],
      checkedBy: { _ = try $0.weightsSpecifier() }),
    ArmSetting(
      "preprocessing", \.inputNormalization,
      """
      The normalization that the weights were trained with: `imagenet` (torchvision and most of timm), `inception` \
      (from -1 to 1), `unit` (from 0 to 1), `raw` (from 0 to 255), `caffe` (Keras's VGG16 and ResNet50), or \
      `{mean: [0.5, 0.4, 0.3], std: [0.2, 0.2, 0.2]}` for images from 0 to 1. With `channels: bgr` beside these, blue \
      comes first, also in `mean` and `std`. By default, it comes from the checkpoint's metadata. Without any, it is \
      guessed and checked for third-party ONNX models, and `inception` for all others.
      """,
      columns: [
        .list("preprocessing.mean") { ($0.inputNormalization ?? .inception).mean.map { "\($0)" } },
        .list("preprocessing.std") { ($0.inputNormalization ?? .inception).standardDeviation.map { "\($0)" } },
        .text("preprocessing.channels") { ($0.inputNormalization ?? .inception).channelOrder.rawValue },
      ], checkedBy: { _ = try InputNormalization($0) }),
    ArmSetting(
      "augmentation", \.augmentation,
      "Random changes of the training images and their masks in each epoch: the fields below, or `none` (default).",
      columns: [
        .list("augmentation.flip", ifEmpty: "none") { $0.augmentation.flips.map(\.rawValue) },
        .number("augmentation.shift") { $0.augmentation.shift },
        .number("augmentation.rotation") { $0.augmentation.rotation },
        .number("augmentation.noise") { $0.augmentation.noise },
        .number("augmentation.crop") { $0.augmentation.crop },
        .number("augmentation.brightness") { $0.augmentation.brightness },
        .number("augmentation.contrast") { $0.augmentation.contrast },
        .number("augmentation.color") { $0.augmentation.color },
        .number("augmentation.hue") { $0.augmentation.hue },
        .number("augmentation.sharpness") { $0.augmentation.sharpness },
        .number("augmentation.compression") { $0.augmentation.compression },
      ],
      numericSettings: [
        NumericSetting("augmentation.shift", \.augmentation.shift, in: StudyLimits.shift),
        NumericSetting("augmentation.rotation", \.augmentation.rotation, in: StudyLimits.rotation),
        NumericSetting("augmentation.noise", \.augmentation.noise, in: StudyLimits.fraction),
        NumericSetting("augmentation.crop", \.augmentation.crop, in: StudyLimits.fraction),
        NumericSetting("augmentation.brightness", \.augmentation.brightness, in: StudyLimits.fraction),
        NumericSetting("augmentation.contrast", \.augmentation.contrast, in: StudyLimits.fraction),
        NumericSetting("augmentation.color", \.augmentation.color, in: StudyLimits.fraction),
        NumericSetting("augmentation.hue", \.augmentation.hue, in: StudyLimits.hue),
        NumericSetting("augmentation.sharpness", \.augmentation.sharpness, in: StudyLimits.fraction),
        NumericSetting("augmentation.compression", \.augmentation.compression, in: StudyLimits.fraction),
      ], parsedBy: { try Augmentation($0) }),
  ]

  private static let lossSettings: [ArmSetting] = [
    .choice(
      "classification_loss", \.classificationLoss,
      """
      `cross_entropy` (default), `mse` of the sigmoids of the logits, or `normalized_sigmoid_cross_entropy`, which \
      takes the sigmoids divided by their sum as the probabilities.
      """),
    ArmSetting(
      "class_weights", \.classWeights,
      """
      The weights of the classes in the classification loss: `none`, `balanced` (inversely proportional to the number \
      of training images), weights by name such as `{abnormal: 3}`, with 1 for the other classes, or a list in the \
      order of the classes. The default is `balanced` for the head of a pretrained network, and otherwise `none`. As \
      in PyTorch, the loss is the weighted mean over each batch. Validation and test losses are not weighted. With \
      `labels`, each label takes its own weight from a mapping such as `{Edema: 2, Mass: 6}`, like `pos_weight`.
      """,
      columns: [.list("class_weights") { $0.classWeights.fieldValues }], checkedBy: { _ = try ClassWeights($0) }),
    .hyperparameter(
      "label_smoothing", \.labelSmoothing, in: StudyLimits.fraction,
      "For `cross_entropy`, the fraction of each label that is distributed over all classes; 0 by default."),
    ArmSetting(
      mitigationName, \.mitigations,
      """
      The method against shortcut learning: `none` (default), [`recommended`](mitigations.md), the name of a \
      [type](reference-mitigations.md), the fields below, or a list of these, which are applied together.
      """,
      columns: MitigationSettings.columns, checkedBy: { _ = try RequestedMitigation.list($0) }),
  ]

  private static let optimizationSettings: [ArmSetting] = [
    ArmSetting(
      "trainable_layers", \.trainableLayers,
      """
      `all` (default), `head` (the dense layers at the end), or a layer such as `layer4`, which is trained with all \
      later ones. Other layers are frozen.
      """,
      columns: [.text("trainable_layers") { $0.trainableLayers.rawValue }], parsedBy: { try TrainableLayers($0) }),
    globalPool,
    .choice(
      "last_layer_init", \.lastLayerInit, title: "last-layer initialization", requiresGradientDescent: true,
      """
      The initial weights of the layer that computes the logits: `near_zero` (default), which suits the loss `paper`, \
      or `uniform` as in PyTorch, which suits `contrastive`, `energy`, `l1`, `dice` and formulas. Set it for the whole \
      study, so that arms differ only in their losses.
      """),
    .choice(
      "batch_norm", \.batchNorm,
      """
      The statistics that batch normalization uses in training: `batch` (default), or `frozen`, the running statistics \
      of the weights file, which is better for small batches.
      """),
    .choice(
      "optimizer", \.optimizer,
      """
      `adam`, `adamw`, `sgd` (with momentum 0.9), or `lbfgs`, which fits a linear probe on frozen features. The \
      default is `lbfgs` if only the linear head of a pretrained network is trained, and otherwise `adamw`.
      """),
    .hyperparameter(
      "weight_decay", \.weightDecay, in: StudyLimits.weightDecay,
      """
      For `adamw` and `sgd`, as in PyTorch. The default is 0 for `sgd` and 0.01 for `adamw`, or 0.1 for the head of a \
      pretrained network.
      """),
    .hyperparameter(
      learningRateName, \.learningRate, in: StudyLimits.learningRate,
      """
      The default is 1e-3 for random weights, and 2e-2 for the head of a pretrained network. For fine-tuning, it is \
      1e-5 for a transformer, 1e-3 for a network with batch normalization, and 3e-4 for others.
      """),
    ArmSetting(
      "lr_multipliers", \.learningRateMultipliers, title: "learning rate by layer", requiresGradientDescent: true,
      """
      Factors of the learning rate, such as `{all: 0.1, layer4: 0.3, head: 1}`. Each applies from its layer to the \
      next one that is listed. The default is `{head: 100}` for fine-tuning a transformer; `{all: 1}` removes it, \
      and `head: default` keeps it beside other entries.
      """,
      columns: [
        .list("lr_multipliers", ifEmpty: "none") { settings in
          settings.learningRateMultipliers.map { "\($0.layers.rawValue):\($0.factor)" }
        }
      ], parsedBy: { try LearningRateMultiplier.list($0) }),
    ArmSetting(
      "lr_schedule", \.learningRateSchedule, title: "learning rate schedule", requiresGradientDescent: true,
      """
      `constant`, or `{warmup_ratio: 0.1, decay: linear}`, which is the default. \
      `warmup_ratio` is the fraction of the steps in which the rate rises linearly; 0 if the mapping leaves it \
      out. `decay` is required: `none`, or `linear` or `cosine` for a decay to zero.
      """,
      columns: [
        .number("lr_schedule.warmup_ratio") { $0.learningRateSchedule.warmupRatio },
        .text("lr_schedule.decay") { $0.learningRateSchedule.decay.rawValue },
      ],
      numericSettings: [
        NumericSetting("lr_schedule.warmup_ratio", \.learningRateSchedule.warmupRatio, in: StudyLimits.fraction)
      ], parsedBy: { try LearningRateSchedule($0) }),
    .hyperparameter(
      "max_grad_norm", \.maxGradientNorm, in: StudyLimits.gradientNorm, title: "maximum gradient norm",
      "Larger gradients are scaled to this norm; 0 (default) for no limit."),
    .hyperparameter(
      "ema_decay", \.averageDecay, in: StudyLimits.fraction, title: "decay of the weights’ moving average",
      """
      The decay of an exponential moving average of the weights, such as `0.999`; 0 (default) for none. The averaged \
      weights are evaluated and saved.
      """),
    .hyperparameter(
      "epochs", \.epochs, in: StudyLimits.epochs,
      "The number of epochs. The default depends on the weights and on the number of images."),
    ArmSetting(
      "patience", \.patience, requiresGradientDescent: true,
      """
      Ends the training after this number of epochs without a better `evaluation.metric` on the validation images; \
      `none` by default, shown as 0 in result tables. Epochs of the warm-up do not count, and `lr_schedule` still \
      spans all `epochs`.
      """,
      columns: [.number("patience") { Double($0.patience ?? 0) }],
      numericSettings: [
        NumericSetting(
          name: "patience", isInteger: true, parseBound: { Double(try $0.integer(in: StudyLimits.epochs)) },
          rangeError: { settings in settings.patience.flatMap { StudyLimits.epochs.error(for: $0, of: "patience") } },
          apply: { $0.patience = Int($1) })
      ], parsedBy: { try $0.node.text == "none" ? nil : $0.integer(in: StudyLimits.epochs) }),
    .choice(
      "keep", \.keep, title: "tested epoch", requiresGradientDescent: true,
      """
      The epoch whose weights are tested and saved: `last` (default), or `best`, the one with the best \
      [`evaluation.metric`](searching.md#what-counts-as-best) on the validation images.
      """),
    .hyperparameter(
      "batch_size", \.batchSize, in: StudyLimits.batchSize,
      "Images per optimizer step. The default depends on the weights and on the number of images."),
    ArmSetting(
      "refit", \.refit, title: "refitted with validation images",
      """
      Whether the head is trained again before the test, on the training and validation images together. This needs a \
      linear probe (`optimizer: lbfgs`), and a cross-validation. It is then the default.
      """,
      columns: [.text("refit") { "\($0.refit)" }], parsedBy: { try $0.bool() }),
    .choice(
      "patient_input", \.patientInput, title: "input of the classifier of patients",
      """
      What the [classifier of patients](testing.md#patients) reads of their images: `logits` (default), or `features`, \
      the inputs of the head.
      """),
  ]

  private static let searchSettings: [ArmSetting] = [
    .search(
      "sampler",
      """
      The way in which trials sample their hyperparameters from [ranges and choices](searching.md): `random` \
      (default), `sobol` (quasi-random), or `bayesian` (learns from finished trials).
      """, text: { $0.sampler.rawValue }, checkedBy: { _ = try $0.choice(SamplerKind.self) }),
    startFrom,
    .choice(
      "pruner", \.pruner,
      "`asha` (successive halving) [stops underperforming trials](searching.md#pruning) early; `none` by default."),
    ArmSetting(
      "grace_period", \.gracePeriod, requiresGradientDescent: true,
      """
      The number of epochs that each trial is trained for before the `pruner` can stop it, as in Ray Tune; 1 by \
      default. Raise it if your models learn nothing in their first epochs.
      """, columns: [.number("grace_period") { Double($0.gracePeriod) }],
      parsedBy: { try $0.integer(in: StudyLimits.epochs) }),
  ]
}
