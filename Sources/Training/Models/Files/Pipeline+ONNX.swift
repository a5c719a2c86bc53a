import Autodiff
import Datasets
import Files
import Foundation
import Images
import ModelExchange
import Networks
import Statistics

/// A pipeline as an ONNX file: one network from prepared images to logits and decisions, and the rest as metadata.
extension Pipeline {
  private enum Key {
    static let preprocessing = "heatsweep_preprocessing"
    static let operatingPoint = "heatsweep_operating_point"
    static let oodDetector = "heatsweep_ood_detector"
    static let warnings = "heatsweep_warnings"
  }

  /// The warning that an ONNX file lacks the models' steps for patients.
  package static let patientWarning = """
    the ONNX file classifies single images, and patients only by the mean logits and the threshold of their images; a \
    .\(fileExtension) file classifies them as the study did
    """

  /// Returns the ONNX model; `nil` unless the models have a `meanNetwork()`.
  package func onnxModel(metadata: [String: String]) throws -> ONNXModel? {
    guard let (network, parameters) = try meanNetwork() else { return nil }

    func json(_ value: some Encodable) throws -> String {
      String(decoding: try JSONEncoder.stable.encode(value), as: UTF8.self)
    }

    var metadata = metadata.merging(trainingImages.metadata) { $1 }
    metadata[ModelFormat.key] = "\(ModelFormat.version)"
    metadata["positive"] = threshold?.className
    metadata["threshold"] = threshold.map { "\($0.probability)" }
    metadata[Key.preprocessing] = try json(preprocessing.withoutPaths)
    metadata[Key.operatingPoint] = try json(operatingPoint)
    // The layers of the first model keep their names in the mean network.
    metadata[Key.oodDetector] = try models[0].oodDetector.map(json)
    metadata[Key.warnings] = try json(
      warnings + (models.contains(where: \.hasPatientAggregation) ? [Self.patientWarning] : []))
    let centerBox = models[0].centerBox
    metadata[ONNXModel.cropKey] = try centerBox.map(json)
    return ONNXModel(
      network, parameters, classNames: classes, preprocessing: preprocessing.intensityExpression,
      crop: centerBox?.pixels(height: network.imageHeight, width: network.imageWidth),
      cutoffs: operatingPoint.cutoffs, metadata: metadata)
  }

  /// Returns whether `heatsweep export` has written an ONNX file. Any other one is a `ThirdPartyNetwork`.
  package static func isExport(onnx data: Data) -> Bool {
    ONNXMetadata(data).properties[Key.preprocessing] != nil
  }

  /// Reads an ONNX file that `heatsweep export` has written.
  /// - Parameter name: the file, for messages.
  package init(onnx data: Data, name: String) throws {
    let properties = ONNXMetadata(data).properties

    func decoded<Value: Decodable>(_ key: String) throws -> Value? {
      guard let text = properties[key] else { return nil }
      guard let value = try? JSONDecoder().decode(Value.self, from: Data(text.utf8)) else {
        throw NetworkError("\(name): invalid `\(key)`; export the model again")
      }
      return value
    }

    try ModelFormat.check(properties, of: name)
    guard let preprocessing: Preprocessing = try decoded(Key.preprocessing) else {
      throw NetworkError("\(name): no `\(Key.preprocessing)`; export the model again")
    }
    if let reason = preprocessing.rejectionReason { throw NetworkError("\(name): \(reason); export the model again") }
    let format = preprocessing.format
    let classCount = format.classes.count
    let imported = try ImportedNetwork(
      onnx: data, name: name, size: (format.height, format.width), classCount: classCount)
    var network = imported.network
    if !imported.declaredAttributionLayers.isEmpty { network.attributionLayers = imported.declaredAttributionLayers }
    if let reason = network.rejectionReason { throw NetworkError("\(name): \(reason)") }
    // A normalization layer of the file may have no shift, which is then zero.
    let parameters = network.initialParameters(seed: 0, pretrained: PretrainedWeights(imported.weights))
    let centerBox: CenterBox? = try decoded(ONNXModel.cropKey)
    guard centerBox?.isValid != false else { throw NetworkError("\(name): invalid `\(ONNXModel.cropKey)`") }
    let steps = centerBox.map { [CenterStep($0)] } ?? []
    var model = TrainedModel(branches: [Branch(steps: steps, network: FittedNetwork(network, parameters))])
    model.rule = DecisionRule(
      Calibration(classCount: classCount), try decoded(Key.operatingPoint) ?? OperatingPoint(classCount: classCount))
    model.oodDetector = try decoded(Key.oodDetector)
    model.trainingImages = try ImageHashes(metadata: properties, of: name)
    guard model.fits(format) else { throw NetworkError("\(name): the metadata do not fit the network") }
    self.init(preprocessing: preprocessing, models: [model])
    warnings = try decoded(Key.warnings) ?? []
  }
}
