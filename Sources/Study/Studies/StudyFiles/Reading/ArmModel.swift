import Documents
import Foundation
import Images
import Models
import Networks

/// The settings of an arm that define its network and initial weights, resolved against the images and the files that
/// they name.
struct ArmModel {
  /// The models of an experiment. Its arms share them, since reading a model or its weights may take seconds.
  struct Cache {
    /// The base of relative paths; `nil` to read no files.
    let directory: URL?

    /// The models by the YAML texts of the four fields that define them; a text is `nil` if its field is not set.
    var models: [[String?]: ArmModel] = [:]

    mutating func model(_ fields: DocumentFields, in experiment: Experiment) throws -> ArmModel {
      let key = ["model", "target_layers", "weights", "preprocessing"].map { fields[$0]?.node.flowText }
      let model = try models[key] ?? ArmModel(fields, in: experiment, directory: directory)
      models[key] = model
      return model
    }
  }

  let targetLayers: [String]
  private(set) var kind = ModelKind.compact
  private(set) var weights: WeightsFile?
  private(set) var inputNormalization: InputNormalization?

  /// The network; `nil` if it depends on files that are not read.
  private(set) var network: Network?

  private init(_ fields: DocumentFields, in experiment: Experiment, directory: URL?) throws {
    inputNormalization = try fields["preprocessing"].map { try InputNormalization($0) }
    targetLayers = try fields["target_layers"]?.layerNames() ?? []
    try readNetwork(fields, format: experiment.source.format, directory: directory)
    try validateNetwork(fields, evaluation: experiment.evaluation)
    let onnxWeights = weights
    if let field = fields["weights"], try field.weightsName() != "auto" {
      weights = try field.weights(for: kind, network: network, directory: directory)
    }
    guard let network else { return }
    // The input size, normalization and classes of a third-party ONNX model apply only to the weights in its own file.
    let ownWeights = weights == onnxWeights ? weights : nil
    let thirdParty = try ownWeights?.thirdPartyNetwork(for: experiment.source.format, normalization: inputNormalization)
    inputNormalization = inputNormalization ?? weights?.declaredNormalization(for: network)
    if let thirdParty { try applyInferenceSettings(of: thirdParty, fields, source: experiment.source) }
  }

  /// Reads the field `model`. For an ONNX file, this also sets `weights` to those in the file.
  private mutating func readNetwork(_ fields: DocumentFields, format: ImageFormat, directory: URL?) throws {
    do {
      if let field = fields["model"] {
        (kind, weights) = try ModelField(field).model(for: format, directory: directory)
      }
      if kind.isResolved, format.isResolved { network = try kind.network(for: format, layers: targetLayers) }
    } catch let error as LayerNameError {
      throw (fields["target_layers"] ?? fields.mapping).error("\(error)")
    } catch let error where error is NetworkError || error is WeightsError {
      let size = "\(format.height) x \(format.width) pixels"
      let problem = format.isResolved ? "the model does not fit images of \(size): " : ""
      // The default model fits all larger images.
      let advice = fields["model"] == nil ? ". Set a `size` of at least [32, 32] in `data`, or another `model`" : ""
      throw (fields["model"] ?? fields.mapping).error("\(problem)\(error)\(advice)")
    }
  }

  /// Throws for the errors that do not depend on the weights, so that users see them before downloading any.
  private func validateNetwork(_ fields: DocumentFields, evaluation: EvaluationPlan) throws {
    guard let network else { return }
    if let error = evaluation.unsupportedMethod(of: network) { throw fields.mapping.error("evaluation: \(error)") }
    if let field = fields["target_layers"], let error = network.emptyMapError(ofLayers: network.attributionLayers) {
      throw field.error(error)
    }
    if let field = fields["preprocessing"], inputNormalization?.isValid(channels: network.imageChannels) == false {
      let channels = "\(network.imageChannels) channels of \(network.name)"
      throw field.error("expected one mean and one standard deviation, or one for each of the \(channels)")
    }
  }

  /// Records which inference settings of a third-party model, such as its input size, are guessed, and sets its
  /// normalization.
  private mutating func applyInferenceSettings(
    of model: ThirdPartyNetwork, _ fields: DocumentFields, source: ImageSource
  ) throws {
    if let error = model.trainingError(for: source.format) { throw try fields.required("model").error(error) }
    weights?.assumptions = model.assumptions(
      for: source, isNormalizationKnown: inputNormalization != nil, isLossKnown: fields["classification_loss"] != nil)
    inputNormalization = inputNormalization ?? model.inference.normalization
  }
}

extension DocumentField {
  /// Reads the name of a layer, or a list of names.
  func layerNames() throws -> [String] {
    try itemOrItems(expected: "layer names").map { try $0.name() }
  }
}
