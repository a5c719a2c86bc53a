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
    ("augmentation", { $0.augmentation = try Augmentation($1) }),
    ("trials_per_arm", { $0.trialsPerArm = try $1.integer(in: 1...Study.maxTrials) }),
    ("min_selection_accuracy", { $0.minSelectionAccuracy = try $1.number(in: StudyLimits.fraction) }),
    ("min_validation_accuracy", { $0.minValidationAccuracy = try $1.number(in: StudyLimits.fraction) }),
    ("evaluation", { $0.evaluation = try EvaluationPlan($1) }),
    ("arms", { _ = try Arm.list($1) }),
  ]

  static let fieldNames: [String] = settings.map { $0.name } + Arm.fieldNames
  static let sourceFieldNames = ["scenario", "shortcut_strength", "dataset", "data"]

  /// The default settings, with placeholders for the images.
  private static let defaults = Experiment(
    name: "", source: .demo(.synthetic(.size, shortcutStrength: nil)),
    images: ImageCounts(training: 0, validation: 0, test: 0), model: .compact, trialsPerArm: 3,
    minValidationAccuracy: 0, arms: [])

  /// Finds errors in the settings of a study, even if all experiments and arms override them.
  static func check(_ fields: StudyFields) throws {
    var experiment = defaults
    var arm = Arm(name: "")
    try fields.read(settings, into: &experiment)
    try fields.read(Arm.settings, into: &arm)
  }

  /// - Parameters:
  ///   - study: the fields of the study, which the experiment inherits.
  ///   - files: `nil` to read no other files.
  init(_ field: StudyField, in study: StudyFields, seed: UInt64, files: StudyFile.Context?) throws {
    let directory = files?.directory
    let ownFields = try field.fields(known: ["name"] + Self.sourceFieldNames + Self.fieldNames)
    self = .defaults
    name = try ownFields.required("name").name()
    try Self.check(ownFields)
    let fields = ownFields.inheriting(study)
    try fields.read(Self.settings, into: &self)
    try readImages(ownFields, fields, seed: seed, files: files)
    let (network, modelWeights) = try readModel(fields, directory: directory)
    if let network, let error = evaluation.unsupportedMethod(of: network) { throw field.error("evaluation: \(error)") }
    let armFields = try Arm.list(fields.requiredSetting("arms"))
    arms = try armFields.map { [experiment = self] ownFields in
      let allFields = ownFields.inheriting(fields)
      let isPretrained =
        switch allFields["weights"]?.node.text ?? "none" {
        case "none": modelWeights != nil
        case "random": false
        default: true
        }
      return try Arm(allFields, in: experiment, network: network, isPretrained: isPretrained)
    }
    // Not without a directory, so that stored studies remain readable.
    if let network, directory != nil {
      if let error = network.emptyMapError(ofLayers: targetLayers ?? []) {
        throw (fields["target_layers"] ?? field).error(error)
      }
      for (arm, ownFields) in zip(arms, armFields) {
        if let error = arm.ineffectiveMitigationError(in: network) {
          throw ownFields.mapping.error("mitigation: \(error)")
        }
      }
    }
    if let field = fields["preprocessing"], let inputNormalization, let network,
      !inputNormalization.isValid(channels: network.imageChannels)
    {
      throw field.error(
        """
        expected one mean and one standard deviation, or one for each of the \(network.imageChannels) channels of \
        \(network.name)
        """
      )
    }
    try readWeights(fields, armFields, network, modelWeights: modelWeights, directory: directory)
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

  private mutating func readWeights(
    _ fields: StudyFields, _ armFields: [StudyFields], _ network: Network?, modelWeights: WeightsFile?, directory: URL?
  ) throws {
    let model = model
    let normalization = inputNormalization

    func initialWeights(_ field: StudyField?) throws -> InitialWeights {
      let file = try WeightsFile.named(by: field, for: model, network, directory: directory, modelWeights: modelWeights)
      let statedNormalization = network.flatMap { file?.statedNormalization(for: $0) }
      return InitialWeights(file: file, inputNormalization: normalization ?? statedNormalization)
    }

    let common = try initialWeights(fields["weights"])
    weights = common.file
    inputNormalization = common.inputNormalization
    // If an arm has its own weights, those of the others are stated as well.
    guard armFields.contains(where: { $0["weights"] != nil }) else { return }
    for (index, ownFields) in armFields.enumerated() {
      arms[index].initialWeights = try ownFields["weights"].map { try initialWeights($0) } ?? common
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
