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

  /// Returns the ONNX model; `nil` if a model has steps or several branches, which ONNX cannot express.
  package func onnxModel(metadata: [String: String]) throws -> ONNXModel? {
    guard let (network, parameters) = try meanNetwork() else { return nil }

    func json(_ value: some Encodable) throws -> String {
      String(decoding: try JSONEncoder.stable.encode(value), as: UTF8.self)
    }

    var metadata = metadata.merging(trainingImages.metadata) { $1 }
    metadata[ModelFormat.key] = ModelFormat.version
    metadata["threshold"] = operatingPoint.threshold.map { "\($0)" }
    metadata[Key.preprocessing] = try json(preprocessing.withoutPaths)
    metadata[Key.operatingPoint] = try json(operatingPoint)
    // The layers of the first model keep their names in the mean network.
    metadata[Key.oodDetector] = try models[0].oodDetector.map(json)
    metadata[Key.warnings] = try json(
      warnings + (models.contains(where: \.hasPatientSteps) ? [Self.patientWarning] : []))
    return ONNXModel(
      network, parameters, classNames: classes, preprocessing: preprocessing.intensityExpression,
      cutoffs: operatingPoint.cutoffs, metadata: metadata)
  }

  /// Reads a network that `heatsweep export` or another program wrote.
  /// - Parameters:
  ///   - classes: the classes in the order of the outputs, if the file does not state them; `nil` to number them.
  ///   - normalization: the normalization of another program's network; `nil` for what the file states.
  package init(
    onnx file: URL, classes: @autoclosure () throws -> [String]? = nil, normalization: InputNormalization? = nil
  ) throws {
    let name = file.relativePath
    let data = try ImportedNetwork.contents(of: file)
    let properties = ONNXMetadata(data).properties

    func decoded<Value: Decodable>(_ key: String) throws -> Value? {
      guard let text = properties[key] else { return nil }
      guard let value = try? JSONDecoder().decode(Value.self, from: Data(text.utf8)) else {
        throw NetworkError("\(name): invalid `\(key)`; export the model again")
      }
      return value
    }

    // The networks of other programs have none of heatsweep's metadata.
    if properties[Key.preprocessing] != nil { try ModelFormat.check(properties, of: name) }
    let preprocessing: Preprocessing? = try decoded(Key.preprocessing)
    if let reason = preprocessing?.rejectionReason { throw NetworkError("\(name): \(reason); export the model again") }
    let known = try Self.statedClasses(in: properties) ?? classes()
    let imported = try ImportedNetwork(
      onnx: data, name: name, size: preprocessing.map { (rows: $0.height, columns: $0.width) }, defaultSize: (224, 224),
      classCount: known?.count)
    var network = imported.network
    if let reason = network.rejectionReason { throw NetworkError("\(name): \(reason)") }
    let classes = known ?? (0..<network.classCount).map { "\($0)" }
    guard classes.count == network.classCount else {
      throw NetworkError(
        """
        \(name): the network distinguishes \(network.classCount) classes, and the images have \(classes.count): \
        \(classes.prefix(20).joined(separator: ", "))
        """)
    }
    guard normalization == nil || preprocessing == nil else {
      throw NetworkError("\(name): heatsweep has exported this network with its normalization; remove --preprocessing")
    }
    guard normalization?.isValid(channels: network.imageChannels) != false else {
      throw NetworkError("--preprocessing: expected one mean and one standard deviation, or \(network.imageChannels)")
    }
    let format = ImageFormat(
      height: network.imageHeight, width: network.imageWidth, channels: network.imageChannels, bits: 16,
      classes: classes, segments: [])
    if let reason = format.rejectionReason { throw NetworkError("\(name): its images: \(reason)") }
    let stated = normalization ?? InputNormalization(metadata: properties) ?? imported.inputNormalization
    if preprocessing == nil, (stated ?? .imagenet).isValid(channels: network.imageChannels) {
      network.inputNormalization = stated ?? .imagenet
    }
    // A normalization layer of the file may have no shift, which is then zero.
    let parameters = network.initialParameters(seed: 0, pretrained: PretrainedWeights(imported.weights))
    var model = TrainedModel(network, parameters)
    model.rule = DecisionRule(
      Calibration(classCount: classes.count),
      try decoded(Key.operatingPoint) ?? OperatingPoint(classCount: classes.count))
    model.oodDetector = try decoded(Key.oodDetector)
    model.trainingImages = try ImageHashes(metadata: properties, of: name)
    self.init(preprocessing: preprocessing ?? Preprocessing(nil, format: format), models: [model])
    guard model.fits(self.preprocessing.format) else {
      throw NetworkError("\(name): the metadata do not fit the network")
    }
    warnings = try decoded(Key.warnings) ?? []
    guard preprocessing == nil, stated == nil else { return }
    warnings.append(
      """
      the file does not state how images are normalized, so they are normalized as for ImageNet; if the network takes \
      pixels from 0 to 1, add --preprocessing unit
      """)
  }

  /// Returns the names of the classes: heatsweep's list, or Ultralytics's dictionary such as `{0: 'ok', 1: 'defect'}`.
  private static func statedClasses(in properties: [String: String]) -> [String]? {
    for text in ["classes", "names"].compactMap({ properties[$0] }) {
      if let list = try? JSONDecoder().decode([String].self, from: Data(text.utf8)) { return list }
      let entries = text.matches(of: /"?(\d+)"?\s*:\s*(?:'([^']*)'|"([^"]*)")/).map { match in
        (index: Int(match.1) ?? -1, name: String(match.2 ?? match.3 ?? ""))
      }
      let sorted = entries.sorted { $0.index < $1.index }
      if !sorted.isEmpty, sorted.map(\.index) == Array(sorted.indices) { return sorted.map(\.name) }
    }
    return nil
  }
}
