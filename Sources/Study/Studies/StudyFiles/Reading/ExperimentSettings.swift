import Documents
import Foundation
import Networks

extension Experiment {
  /// The fields that a study file may set for the study or an experiment. Some are only checked here, and read when the
  /// settings that they depend on are known.
  static let settings: [Setting<Experiment>] = [
    Setting(
      "model",
      """
      A [network](networks.md): `compact` (default), `resnet18` and others by name, `{onnx: network.onnx}`, or \
      `{layers: [...]}`.
      """
    ) { _ = try ModelSetting($1) },
    Setting(
      "attention_window",
      """
      For `dinov2_small`, the side in patches of the [windows](heatmap-losses.md#attention-windows) to which attention \
      is confined, such as `4`, so that a cell sees 56 x 56 pixels; `none` by default.
      """
    ) { _ = try $1.attentionWindow() },
    Setting(
      "precision",
      """
      The [precision](pretrained.md#precision) of matrix products in the frozen layers of a transformer: `float32`, \
      `bfloat16`, or `auto` (default), which is `bfloat16` if the CPU on which the study begins has instructions for it.
      """
    ) { $0.precision = try $1.choice(Precision.self) },
    Setting(
      "target_layers",
      """
      The [layer](networks.md#target-layers) or list of layers whose class activation maps are used for losses and \
      evaluation; several maps are averaged. By default, the last layer of at least 5 x 5 pixels.
      """
    ) { $0.targetLayers = try $1.itemOrItems(expected: "layer names").map { try $0.name() } },
    Setting(
      "weights",
      """
      [Pretrained weights](pretrained.md) from the Hugging Face Hub, such as `timm/resnet18.a1_in1k`, a safetensors \
      file, or a folder with `model.safetensors`. `none` (default) means random weights, or those of the model's ONNX \
      file; `random` always means random weights. The dense layers at the end are initialized randomly.
      """
    ) { _ = try $1.weightsName() },
    Setting(
      "preprocessing",
      """
      The normalization that the weights were trained with: `imagenet` (torchvision and most of timm), `inception` \
      (from -1 to 1), `unit` (from 0 to 1), `none` (from 0 to 255), or `{mean: [0.5, 0.4, 0.3], std: [0.2, 0.2, 0.2]}` \
      for images from 0 to 1. By default, what the weights state or their first layers show, otherwise from -1 to 1.
      """
    ) { $0.inputNormalization = try InputNormalization($1) },
    Setting(
      "images",
      """
      For a `scenario`, the number of images in each split, a multiple of the number of classes, such as \
      `{training: 1200, validation: 100, test: 300}`. All three numbers are required.
      """
    ) { $0.images = try ImageCounts($1) },
    Setting(
      "augmentation",
      "Random changes of the training images and their masks in each epoch: the fields below, or `none` (default)."
    ) { $0.augmentation = try $1.node.text == "none" ? nil : Augmentation($1) },
    Setting("trials_per_arm", "The number of models per arm; 3 by default.") {
      $0.trialsPerArm = try $1.integer(in: 1...Study.maxTrials)
    },
    Setting(
      "min_selection_accuracy",
      """
      Models with a lower accuracy on validation images are excluded from comparisons; none by default. With masks, \
      this is the robust accuracy.
      """
    ) { $0.minSelectionAccuracy = try $1.number(in: StudyLimits.fraction) },
    Setting(
      "min_validation_accuracy",
      """
      Models with a lower plain validation accuracy are excluded from comparisons, as in the paper. Validation images \
      have the shortcuts of the training images, so that this may favor the models that use them.
      """
    ) { $0.minValidationAccuracy = try $1.number(in: StudyLimits.fraction) },
    Setting(
      "evaluation",
      """
      `methods` is a list of [attribution methods](reference-metrics.md#attribution-methods), or `all`; `hirescam` and \
      `gradcam` by default. `slow_method_images` is the number of test images per class for `integrated_gradients`, \
      `occlusion`, deletion and insertion. `robustness: false` skips the tests with changed regions, which take most \
      of the time if only the head is trained. For two classes, `sensitivity: 0.9` sets the \
      [threshold](testing.md#probabilities-and-the-threshold) for this sensitivity instead of the best balanced \
      accuracy.
      """
    ) { $0.evaluation = try EvaluationPlan($1) },
    Setting("arms", "The groups of models to compare: a list, each with a `name` and its own settings.") {
      _ = try Arm.list($1)
    },
  ]

  package static let fields = settings.map(\.definition)
  static let fieldNames = fields.names + Arm.fields.names

  /// The fields that name the images. Only an experiment has them.
  package static let sourceFields = [
    FieldDefinition(
      "scenario",
      """
      Synthetic cardiac images: `size`, `marker`, or a white box whose position encodes the class: `corner`, `edge`, \
      or `near` the heart. Or images of a `dataset`: `decoy` (a patch whose gray level encodes the class only in the \
      training set), `stamp` and `moving_stamp` (a timestamp in one corner or anywhere), and `clean` (no shortcut).
      """),
    FieldDefinition(
      "shortcut_strength",
      """
      The probability, 0 to 1, that the shortcut of a `scenario` encodes the class. By default, `marker` encodes the \
      sex instead, `decoy` has 1, and timestamps have 0.9, which puts them on 95 % of the defective and 5 % of the \
      functional cells.
      """),
    FieldDefinition(
      "dataset",
      """
      With `decoy` and `clean`: `fashion-mnist` (default), `mnist`, or a folder with the four files of another such \
      dataset. With `stamp`, `moving_stamp` and `clean`: `solar-cells`. `heatsweep fetch` downloads them.
      """),
    FieldDefinition(
      "data",
      "[Your own images](your-images.md), instead of a `scenario`; see the [fields of `data`](reference-data.md)."),
  ]

  /// The names of the `fields` that an arm may have as well.
  package static var modelFieldNames: [String] { ArmFields.modelNames }

  package static let defaultTrialsPerArm = 3

  /// The default settings, with placeholders for the images.
  private static let defaults = Experiment(
    name: "", source: .placeholder,
    images: ImageCounts(training: 0, validation: 0, test: 0), model: .compact, trialsPerArm: defaultTrialsPerArm,
    minValidationAccuracy: 0, arms: [])

  /// Finds errors in the settings of a study, even if all experiments and arms override them.
  static func check(_ fields: StudyFields) throws {
    try fields.check(settings, with: defaults)
    try fields.check(Arm.settings, with: Arm(name: ""))
  }

  /// - Parameters:
  ///   - study: the fields of the study, which the experiment inherits.
  ///   - files: `nil` to read no other files.
  init(_ field: StudyField, in study: StudyFields, seed: UInt64, files: StudyFile.Context?) throws {
    let ownFields = try field.fields(known: ["name"] + Self.sourceFields.names + Self.fieldNames)
    self = .defaults
    name = try ownFields.required("name").name()
    try Self.check(ownFields)
    let fields = ownFields.inheriting(study)
    try fields.read(Self.settings.filter { !ArmFields.modelNames.contains($0.name) }, into: &self)
    try readImages(ownFields, fields, seed: seed, files: files)
    if evaluation.sensitivity != nil, source.format.classes.count > 2, let field = fields["evaluation"] {
      throw field.error("`sensitivity` needs two classes, found \(source.format.classes.count); remove it")
    }
    try readArms(fields, directory: files?.directory)
  }

  /// An experiment with the fields `ArmFields.modelNames` of one of its arms.
  private struct Variant {
    let experiment: Experiment

    /// The network; `nil` if it depends on files that are not read.
    let network: Network?
  }

  private mutating func readArms(_ fields: StudyFields, directory: URL?) throws {
    let allFields = try ArmFields.all(of: fields)
    let hasOwnModels = allFields.contains {
      ["model", "attention_window", "target_layers", "augmentation"].contains(where: $0.overrides)
    }
    let hasOwnWeights = allFields.contains { ["model", "weights", "preprocessing"].contains(where: $0.overrides) }
    // Reading a model or its weights may take seconds.
    var variants: [[String?]: Variant] = [:]

    func variant(of fields: StudyFields) throws -> Variant {
      let key = ArmFields.modelNames.map { fields[$0]?.node.flowText }
      let variant = try variants[key] ?? readVariant(fields, directory: directory)
      variants[key] = variant
      return variant
    }

    // The experiment's own model need not fit anything if the arms replace it.
    let commonFields = try hasOwnModels ? allFields[0].fields : ArmFields.firstCombination(of: fields)
    var common = try variant(of: commonFields).experiment
    var canUseBFloat16 = false
    common.arms = try allFields.map { armFields in
      let variant = try variant(of: armFields.fields)
      let own = variant.experiment
      var arm = try Arm(armFields, in: own, network: variant.network, isPretrained: own.weights != nil)
      if own.weights != nil, arm.trainableLayers != .all, variant.network?.gainsFromBFloat16 == true {
        canUseBFloat16 = true
      }
      // Stored studies, which have no directory, skip this check so that they remain readable.
      if let network = variant.network, directory != nil, let error = arm.ineffectiveMitigationError(in: network) {
        throw armFields.fields.mapping.error("mitigation: \(error)")
      }
      // If any arm has its own model or weights, every arm states its model or weights.
      if hasOwnModels {
        arm.model = ArmModel(kind: own.model, targetLayers: own.targetLayers, augmentation: own.augmentation)
      }
      if hasOwnWeights {
        arm.initialWeights = InitialWeights(file: own.weights, inputNormalization: own.inputNormalization)
      }
      return arm
    }
    if canUseBFloat16, (precision ?? .auto).usesBFloat16 { common.usesBFloat16 = true }
    // Arms that are compared learn from the same images.
    let canRefitAll = common.arms.allSatisfy { arm in
      arm.obstacleToRefitting(in: common.reduced(to: arm), isPretrained: common.weights(of: arm) != nil) == nil
    }
    for (index, armFields) in allFields.enumerated() where canRefitAll && armFields.fields["refit"] == nil {
      common.arms[index].refit = true
    }
    self = common
  }

  private func readVariant(_ fields: StudyFields, directory: URL?) throws -> Variant {
    var experiment = self
    try fields.read(Self.settings.filter { ArmFields.modelNames.contains($0.name) }, into: &experiment)
    let (network, modelWeights) = try experiment.readModel(fields, directory: directory)
    if let network { try experiment.check(network, fields, readsFiles: directory != nil) }
    experiment.weights = try WeightsFile.named(
      by: fields["weights"], for: experiment.model, network, directory: directory, modelWeights: modelWeights)
    if let network, experiment.inputNormalization == nil {
      experiment.inputNormalization = experiment.weights?.statedNormalization(for: network)
    }
    return Variant(experiment: experiment, network: network)
  }

  private func check(_ network: Network, _ fields: StudyFields, readsFiles: Bool) throws {
    if let error = evaluation.unsupportedMethod(of: network) { throw fields.mapping.error("evaluation: \(error)") }
    // Stored studies, whose files are not read, skip this check so that they remain readable.
    if readsFiles, let error = network.emptyMapError(ofLayers: targetLayers ?? []) {
      throw (fields["target_layers"] ?? fields.mapping).error(error)
    }
    if let field = fields["preprocessing"], inputNormalization?.isValid(channels: network.imageChannels) == false {
      throw field.error(
        """
        expected one mean and one standard deviation, or one for each of the \(network.imageChannels) channels of \
        \(network.name)
        """
      )
    }
  }

  private mutating func readImages(
    _ ownFields: StudyFields, _ fields: StudyFields, seed: UInt64, files: StudyFile.Context?
  ) throws {
    if let data = ownFields["data"] {
      if let other = ["scenario", "shortcut_strength", "dataset", "images"].compactMap({ ownFields[$0] }).first {
        throw other.error("cannot be combined with `data`; remove one of them")
      }
      let dataset = try CustomDataset(data, seed: seed, files: files)
      source = .custom(dataset)
      images = dataset.counts
    } else {
      let field = try fields.requiredSetting("images")
      source = try ImageSource(scenarioIn: ownFields, images: images, directory: files?.directory)
      // Reads the field again, to check it against the number of classes, which depends on the source.
      images = try ImageCounts(field, divisor: source.imageCountDivisor)
    }
  }

  /// Returns the network, `nil` if it depends on files that are not read, and the model's own weights, if any.
  private mutating func readModel(_ fields: StudyFields, directory: URL?) throws -> (Network?, WeightsFile?) {
    let field = fields["model"]
    let format = source.format
    do {
      var weights: WeightsFile?
      if let field { (model, weights) = try ModelSetting(field).model(for: format, directory: directory) }
      if let field = fields["attention_window"], let side = try field.attentionWindow() {
        guard let windowed = model.withAttentionWindow(side) else {
          throw field.error("applies to `model: dinov2_small`, found \(model.name); remove it")
        }
        model = windowed
      }
      if case .file = model { return (nil, weights) }
      guard !format.classes.isEmpty else { return (nil, weights) }
      return (try model.network(for: format, layers: targetLayers ?? []), weights)
    } catch let error as LayerNameError {
      throw (fields["target_layers"] ?? fields.mapping).error("\(error)")
    } catch let error as NetworkError {
      // The default model fits all larger images.
      let advice = field == nil ? ". Set a `size` of at least [32, 32] in `data`, or another `model`" : ""
      throw (field ?? fields.mapping).error(
        "the model does not fit images of \(format.height) x \(format.width) pixels: \(error)\(advice)")
    }
  }
}

extension StudyField {
  fileprivate func attentionWindow() throws -> Int? {
    try node.text == "none" ? nil : integer(in: 1...64)
  }
}

extension StudyFields {
  fileprivate func requiredSetting(_ name: String) throws -> StudyField {
    guard let field = self[name] else {
      throw mapping.error("missing field `\(name)`; set it for the experiment or the study")
    }
    return field
  }
}

extension InputNormalization {
  /// Reads a value of the field `preprocessing` that is given elsewhere, such as on the command line.
  package init(text: String, name: String) throws {
    let root = try DocumentField(document: "preprocessing: \(text)", file: name, expected: "a normalization")
    try self.init(root.fields(known: ["preprocessing"]).required("preprocessing"))
  }

  init(_ field: StudyField) throws {
    guard field.node.fields != nil else {
      let named: [String: Self] = [
        "imagenet": .imagenet, "inception": .inception, "unit": .unitRange, "none": .pixelValues,
      ]
      self = try named[field.choice(among: named.keys.sorted())] ?? .inception
      return
    }
    let fields = try field.fields(known: ["mean", "std"])

    func numbers(_ name: String, in range: ClosedRange<Double>) throws -> [Double] {
      try fields.required(name).itemOrItems(expected: "numbers").map { try $0.number(in: range) }
    }

    self.init(mean: try numbers("mean", in: 0...1), standardDeviation: try numbers("std", in: 1e-3...10))
  }
}
