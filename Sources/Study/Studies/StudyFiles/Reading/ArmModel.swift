import DatasetSources
import Documents
import Foundation
import ModelExchange
import Models
import Networks

/// The settings of an arm that define its network and initial weights, resolved against the images and the files that
/// they name. Arms with the same fields share one, since reading a model or its weights may take seconds.
struct ArmModel {
  static let fieldNames = ["model", "target_layers", "weights", "preprocessing"]

  private(set) var kind = ModelKind.compact
  let targetLayers: [String]
  private(set) var weights: WeightsFile?
  private(set) var inputNormalization: InputNormalization?

  /// The network; `nil` if it depends on files that are not read.
  private(set) var network: Network?

  /// - Parameter directory: the base of relative paths; `nil` to read no files.
  init(_ fields: DocumentFields, in experiment: Experiment, directory: URL?) throws {
    targetLayers = try fields["target_layers"]?.layerNames() ?? []
    inputNormalization = try fields["preprocessing"].map { try InputNormalization($0) }
    try readNetwork(fields, for: experiment, directory: directory)
    if let network { try check(network, fields, for: experiment) }
    let modelWeights = weights
    weights = try WeightsFile.named(
      by: fields["weights"], for: kind, network, directory: directory, modelWeights: modelWeights)
    if let field = fields["model"], network != nil, weights == modelWeights {
      try assumeConventions(field, statesLoss: fields["classification_loss"] != nil, for: experiment.source)
    }
    if let network, inputNormalization == nil { inputNormalization = weights?.statedNormalization(for: network) }
  }

  /// Sets the kind of model, its network, and the weights that its ONNX file contains.
  private mutating func readNetwork(_ fields: DocumentFields, for experiment: Experiment, directory: URL?) throws {
    let field = fields["model"]
    let format = experiment.source.format
    do {
      if let field { (kind, weights) = try ModelSetting(field).model(for: format, directory: directory) }
      if case .file = kind { return }
      guard !format.classes.isEmpty else { return }
      network = try kind.network(for: format, layers: targetLayers)
    } catch let error as LayerNameError {
      throw (fields["target_layers"] ?? fields.mapping).error("\(error)")
    } catch let error as NetworkError {
      // The default model fits all larger images.
      let advice = field == nil ? ". Set a `size` of at least [32, 32] in `data`, or another `model`" : ""
      throw (field ?? fields.mapping).error(
        "the model does not fit images of \(format.height) x \(format.width) pixels: \(error)\(advice)")
    }
  }

  /// Sets the defaults for the network of another program, and notes which of them are guesses.
  private mutating func assumeConventions(_ field: DocumentField, statesLoss: Bool, for source: ImageSource) throws {
    guard let foreign = try weights?.foreignNetwork(for: source.format, normalization: inputNormalization) else {
      return
    }
    guard foreign.conventions.activation != .identity else {
      throw field.error("the network computes probabilities, but training needs logits; export it without that step")
    }
    let settings = source.customDataset?.settings
    let hasClasses = foreign.conventions.classes.count == source.format.classes.count
    if hasClasses, let stated = foreign.statedClasses, stated != source.format.classes,
      Set(stated) == Set(source.format.classes)
    {
      throw field.error("its outputs are in another order; set `\(foreign.conventions.field(of: .classes))` in `data`")
    }
    let stated = inputNormalization ?? network.flatMap { weights?.statedNormalization(for: $0) }
    weights?.assumptions = Conventions.Kind.allCases.filter { kind in
      switch kind {
      case .classes: hasClasses && foreign.statedClasses == nil && settings?.classes == nil
      case .size: foreign.statedSize != foreign.conventions.size && settings != nil && settings?.size == nil
      case .preprocessing: stated == nil
      case .activation: hasClasses && foreign.statedClasses == nil && !statesLoss
      }
    }
    inputNormalization = stated ?? foreign.conventions.normalization
  }

  private func check(_ network: Network, _ fields: DocumentFields, for experiment: Experiment) throws {
    if let error = experiment.evaluation.unsupportedMethod(of: network) {
      throw fields.mapping.error("evaluation: \(error)")
    }
    if let error = network.emptyMapError(ofLayers: targetLayers) {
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
}

extension DocumentField {
  /// Reads the name of a layer, or a list of names.
  func layerNames() throws -> [String] {
    try itemOrItems(expected: "layer names").map { try $0.name() }
  }
}

extension InputNormalization {
  /// Reads a value of the field `preprocessing` that is given elsewhere, such as on the command line.
  package init(text: String, name: String) throws {
    let root = try DocumentField(document: "preprocessing: \(text)", file: name, expected: "a normalization")
    try self.init(root.fields(known: ["preprocessing"]).required("preprocessing"))
  }

  init(_ field: DocumentField) throws {
    guard field.node.fields != nil else {
      let name = try field.choice(among: Self.named.map(\.key))
      self = Self.named.first { $0.key == name }?.value ?? .inception
      return
    }
    let fields = try field.fields(known: ["mean", "std"])

    func numbers(_ name: String, in range: ClosedRange<Double>) throws -> [Double] {
      try fields.required(name).itemOrItems(expected: "numbers").map { try $0.number(in: range) }
    }

    self.init(mean: try numbers("mean", in: 0...1), standardDeviation: try numbers("std", in: 1e-3...10))
  }
}
