import Foundation
import Networks

extension Experiment {
  /// The fields that a study file may set for the study or an experiment. Some are only checked here, and read when the
  /// settings that they depend on are known.
  static let settings: SettingTable<Experiment> = [
    ("model", { _ = try ModelSetting($1) }),
    ("target_layers", { $0.targetLayers = try $1.itemOrItems(expected: "layer names").map { try $0.name() } }),
    ("weights", { _ = try $1.weightsName() }),
    ("preprocessing", { $0.inputNormalization = try InputNormalization($1) }),
    ("images", { $0.images = try ImageCounts($1) }),
    ("augmentation", { $0.augmentation = try $1.node.text == "none" ? nil : Augmentation($1) }),
    ("trials_per_arm", { $0.trialsPerArm = try $1.integer(in: 1...Study.maxTrials) }),
    ("min_selection_accuracy", { $0.minSelectionAccuracy = try $1.number(in: StudyLimits.fraction) }),
    ("min_validation_accuracy", { $0.minValidationAccuracy = try $1.number(in: StudyLimits.fraction) }),
    ("evaluation", { $0.evaluation = try EvaluationPlan($1) }),
    ("arms", { _ = try Arm.list($1) }),
  ]

  static let fieldNames: [String] = settings.map { $0.name } + Arm.fieldNames
  static let sourceFieldNames = ["scenario", "shortcut_strength", "dataset", "data"]

  package static let defaultTrialsPerArm = 3

  /// The default settings, with placeholders for the images.
  private static let defaults = Experiment(
    name: "", source: .demo(.synthetic(.size, shortcutStrength: nil)),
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
    let ownFields = try field.fields(known: ["name"] + Self.sourceFieldNames + Self.fieldNames)
    self = .defaults
    name = try ownFields.required("name").name()
    try Self.check(ownFields)
    let fields = ownFields.inheriting(study)
    try fields.read(Self.settings.filter { !ArmFields.modelNames.contains($0.name) }, into: &self)
    try readImages(ownFields, fields, seed: seed, files: files)
    try readArms(fields, directory: files?.directory)
  }

  /// An experiment with the fields `ArmFields.modelNames` of one of its arms.
  private struct Variant {
    let experiment: Experiment

    /// `nil` if it depends on files that are not read.
    let network: Network?
  }

  private mutating func readArms(_ fields: StudyFields, directory: URL?) throws {
    let allFields = try ArmFields.all(of: fields)
    let hasOwnModels = allFields.contains { ["model", "target_layers", "augmentation"].contains(where: $0.overrides) }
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
    common.arms = try allFields.map { armFields in
      let variant = try variant(of: armFields.fields)
      let own = variant.experiment
      var arm = try Arm(armFields, in: own, network: variant.network, isPretrained: own.weights != nil)
      // Not without a directory, so that stored studies remain readable.
      if let network = variant.network, directory != nil, let error = arm.ineffectiveMitigationError(in: network) {
        throw armFields.fields.mapping.error("mitigation: \(error)")
      }
      // If an arm has its own model or weights, those of the others are stated as well.
      if hasOwnModels {
        arm.model = ArmModel(kind: own.model, targetLayers: own.targetLayers, augmentation: own.augmentation)
      }
      if hasOwnWeights {
        arm.initialWeights = InitialWeights(file: own.weights, inputNormalization: own.inputNormalization)
      }
      return arm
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
    // Only with the files, so that stored studies remain readable.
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
      source = .demo(try DemoDataset(ownFields, images: images, directory: files?.directory))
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

extension StudyFields {
  fileprivate func requiredSetting(_ name: String) throws -> StudyField {
    guard let field = self[name] else {
      throw mapping.error("missing field `\(name)`; set it for the experiment or the study")
    }
    return field
  }
}

extension InputNormalization {
  init(_ field: StudyField) throws {
    guard field.node.fields != nil else {
      let named: [String: Self] = ["imagenet": .imagenet, "inception": .inception, "none": .pixelValues]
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
