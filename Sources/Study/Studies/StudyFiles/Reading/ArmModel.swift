import Documents
import Foundation
import Images
import Models
import Networks

/// The settings of an arm that define its network and initial weights, resolved using the dataset's image format and
/// the model and weights files.
struct ArmModel {
  /// A cache of the models that an experiment's arms share, since reading a model or its weights may take seconds.
  struct Cache {
    /// The base of relative paths.
    let directory: URL

    /// The loaded models. A key has the YAML text of each of `fieldNames` (`nil` if not set), and then the global
    /// pooling.
    private(set) var models: [[String?]: ArmModel] = [:]

    mutating func load(_ fields: DocumentFields, in experiment: Experiment) throws -> ArmModel {
      let key = fieldNames.map { fields[$0]?.node.flowText } + [try ArmModel.globalPool(in: fields).rawValue]
      let model = try models[key] ?? ArmModel(fields, in: experiment, directory: directory)
      models[key] = model
      return model
    }
  }

  let targetLayers: [String]
  let kind: ModelKind
  let globalPool: GlobalPool
  let weights: WeightsFile?
  let inputNormalization: InputNormalization?
  let network: Network

  /// All fields that the initializer reads, except the fields that `globalPool(in:)` reads.
  private static let fieldNames = ["model", "target_layers", "weights", "preprocessing", "classification_loss"]

  private init(_ fields: DocumentFields, in experiment: Experiment, directory: URL) throws {
    let format = experiment.source.format
    let explicitNormalization = try fields["preprocessing"].map { try InputNormalization($0) }
    let pool = try Self.globalPool(in: fields)
    let layers = try fields["target_layers"]?.layerNames() ?? []
    let (kind, network, embeddedWeights) = try Self.readModel(fields, for: format, layers: layers, in: directory)
    try network.validate(against: fields, normalization: explicitNormalization, evaluation: experiment.evaluation)

    var weights = embeddedWeights
    if let field = fields["weights"], try field.weightsSpecifier() != "auto" {
      weights = try field.weights(for: kind, network: network, directory: directory, output: embeddedWeights?.output)
    } else if let field = fields["model"], case .pretrained = try ModelField(field) {
      weights = try field.weights(for: kind, network: network, directory: directory)
    }
    let declared = try weights?.declaredNormalization(for: network)
    let normalization = explicitNormalization ?? declared
    let fileClasses = try weights?.declaredClasses()
    weights?.headChange = fileClasses.flatMap { HeadChange(from: $0, to: format.classes) }

    // For an ONNX file that heatsweep did not export, the inference settings that the file does not state are guessed.
    let thirdParty =
      try weights?.thirdPartyNetwork(for: format, normalization: explicitNormalization)
    if let thirdParty {
      if let reason = thirdParty.untrainableReason { throw try fields.required("model").error(reason) }
      weights?.assumptions = thirdParty.assumptions(
        for: experiment.source, areClassesKnown: fileClasses != nil, isNormalizationKnown: normalization != nil,
        isLossKnown: fields["classification_loss"] != nil)
    } else if normalization == nil {
      weights?.assumptions = [.preprocessing]
    }
    // Values that equal the default are stored as if they were not set, so that spelling out a default in the study
    // file does not invalidate existing results.
    let defaultLayers =
      layers.isEmpty ? [] : (try? kind.network(for: format, globalPool: pool))?.attributionLayers
    targetLayers = layers == defaultLayers ? [] : layers
    self.kind = kind
    globalPool = kind.hasGlobalPool ? pool : .tokenAndAverage
    self.network = network
    self.weights = weights
    let isDefault = normalization == .inception && thirdParty == nil && declared == nil
    inputNormalization = isDefault ? nil : normalization ?? thirdParty?.inference.normalization
  }

  /// Reads `global_pool`. The default includes the class token only if the backbone is frozen, since a trained backbone
  /// could use the class token to bypass a heatmap loss.
  private static func globalPool(in fields: DocumentFields) throws -> GlobalPool {
    let trainsOnlyHead = try fields["trainable_layers"].map(TrainableLayers.init) == .head
    return try fields["global_pool"]?.choice(GlobalPool.self) ?? (trainsOnlyHead ? .tokenAndAverage : .average)
  }

  /// Reads the field `model`. Only the file of a model has embedded weights.
  private static func readModel(
    _ fields: DocumentFields, for format: ImageFormat, layers: [String], in directory: URL
  ) throws -> (kind: ModelKind, network: Network, embeddedWeights: WeightsFile?) {
    if let field = fields["model"] {
      let model = try ModelField(field)
      // Errors in the architecture are reported separately, since the `catch` below attributes errors to the image
      // size.
      do {
        if case .pretrained(let model) = model { _ = try model.architecture(relativeTo: directory) }
        if case .timm(let model) = model { try model.requireExport() }
      } catch {
        throw field.error("\(error)")
      }
    }
    do {
      let model = try fields["model"].map { try ModelField($0).model(for: format, directory: directory) }
      let kind = model?.kind ?? .compact
      let network = try kind.network(for: format, layers: layers, globalPool: globalPool(in: fields))
      return (kind, network, model?.weights)
    } catch let error as LayerNameError {
      throw (fields["target_layers"] ?? fields.mapping).error("\(error)")
    } catch let error where error is NetworkError || error is WeightsError {
      let problem = "the model does not fit images of \(format.height) x \(format.width) pixels: "
      // The default model supports all sizes from 32 x 32 on.
      let advice = fields["model"] == nil ? ". Set a `size` of at least [32, 32] in `data`, or another `model`" : ""
      throw (fields["model"] ?? fields.mapping).error("\(problem)\(error)\(advice)")
    }
  }
}

extension Network {
  /// Throws for errors that do not depend on the weights.
  fileprivate func validate(
    against fields: DocumentFields, normalization: InputNormalization?, evaluation: EvaluationPlan
  ) throws {
    if let error = evaluation.unsupportedMethodError(of: self) { throw fields.mapping.error("evaluation: \(error)") }
    if let field = fields["target_layers"], let error = emptyMapError(ofLayers: attributionLayers) {
      throw field.error(error)
    }
    if let field = fields["preprocessing"], let problem = normalization?.mismatch(with: self) {
      throw field.error(problem)
    }
  }
}

extension DocumentField {
  /// Reads the name of a layer, or a list of names.
  func layerNames() throws -> [String] {
    try itemOrItems(expected: "layer names").map { try $0.name() }
  }
}
