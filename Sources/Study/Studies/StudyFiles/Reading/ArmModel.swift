import Documents
import Foundation
import Images
import Models
import Networks

/// The settings of an arm that define its network and initial weights, resolved against the images and the files that
/// they name.
struct ArmModel {
  /// Models by the texts of their fields. Arms share them, since reading a model or its weights may take seconds.
  typealias Cache = [[String?]: ArmModel]

  static let fieldNames = ["model", "target_layers", "weights", "preprocessing"]

  let kind: ModelKind
  let targetLayers: [String]
  let weights: WeightsFile?
  let inputNormalization: InputNormalization?

  /// The network; `nil` if it depends on files that are not read.
  let network: Network?

  /// - Parameter directory: the base of relative paths; `nil` to read no files.
  init(_ fields: DocumentFields, for source: ImageSource, directory: URL?) throws {
    let format = source.format
    let explicitNormalization = try fields["preprocessing"].map { try InputNormalization($0) }
    let setting = try fields["model"].map { try ModelSetting($0) }
    targetLayers = try fields["target_layers"]?.layerNames() ?? []
    let embeddedWeights: WeightsFile?
    do {
      (kind, embeddedWeights) = try setting?.model(for: format, directory: directory) ?? (.compact, nil)
      network = kind.isResolved && format.isResolved ? try kind.network(for: format, layers: targetLayers) : nil
    } catch let error as LayerNameError {
      throw (fields["target_layers"] ?? fields.mapping).error("\(error)")
    } catch let error as NetworkError {
      let size = "\(format.height) x \(format.width) pixels"
      let problem = format.isResolved ? "the model does not fit images of \(size): " : ""
      // The default model fits all larger images.
      let advice = setting == nil ? ". Set a `size` of at least [32, 32] in `data`, or another `model`" : ""
      throw (fields["model"] ?? fields.mapping).error("\(problem)\(error)\(advice)")
    }
    if let network { try Self.check(network, fields, normalization: explicitNormalization) }

    var weights = embeddedWeights
    if let field = fields["weights"], try field.weightsName() != "auto" {
      weights = try field.weights(for: kind, network: network, directory: directory)
    }
    var normalization = explicitNormalization ?? network.flatMap { weights?.declaredNormalization(for: $0) }
    // The conventions of a third-party model apply only as long as it keeps the weights of its own file.
    if let field = fields["model"], network != nil, weights == embeddedWeights,
      let foreign = try weights?.foreignNetwork(for: format, normalization: explicitNormalization)
    {
      if let error = foreign.trainingError(for: format) { throw field.error(error) }
      weights?.assumptions = foreign.assumptions(
        for: source, isNormalizationKnown: normalization != nil, isLossKnown: fields["classification_loss"] != nil)
      normalization = normalization ?? foreign.conventions.normalization
    }
    self.weights = weights
    inputNormalization = normalization
  }

  private static func check(_ network: Network, _ fields: DocumentFields, normalization: InputNormalization?) throws {
    if let field = fields["target_layers"], let error = network.emptyMapError(ofLayers: network.attributionLayers) {
      throw field.error(error)
    }
    if let field = fields["preprocessing"], normalization?.isValid(channels: network.imageChannels) == false {
      throw field.error(
        """
        expected one mean and one standard deviation, or one for each of the \(network.imageChannels) channels of \
        \(network.name)
        """
      )
    }
  }
}

extension DocumentField {
  /// Reads the name of a layer, or a list of names.
  func layerNames() throws -> [String] {
    try itemOrItems(expected: "layer names").map { try $0.name() }
  }
}
