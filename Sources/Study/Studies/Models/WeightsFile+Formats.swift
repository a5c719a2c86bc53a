import DatasetSources
import Files
import Foundation
import Images
import Kernels
import ModelExchange
import Models
import Networks

/// The formats of weights: ONNX if the path ends with `.onnx`, and otherwise safetensors.
extension WeightsFile {
  var isONNX: Bool { path.lowercased().hasSuffix(".onnx") }

  /// Reads the weights file at `url` without verifying its digest. For ONNX, external weight data is read as well.
  func unverifiedContents(at url: URL) throws -> Data {
    try mappingNetworkErrors { try isONNX ? ImportedNetwork.contents(of: url) : Safetensors.contents(of: url) }
  }

  func metadata(in data: Data) throws -> [String: String] {
    if isONNX { return ONNXMetadata(data).properties }
    return try Safetensors(data: data, name: path, isIncluded: { _ in false }).metadata
  }

  private func configuration(in data: Data) throws -> WeightsConfiguration {
    WeightsConfiguration(of: URL(filePath: path), metadata: try metadata(in: data))
  }

  /// Returns the input normalization that the weights file, or a configuration file in its folder, declares. Returns
  /// `nil` if no declared normalization fits the network's input channels.
  func declaredNormalization(for network: Network) throws -> InputNormalization? {
    let data = try contents()
    var normalization = try configuration(in: data).normalization
    if path.hasSuffix(".\(Pipeline.fileExtension)") {
      let model = try Pipeline(Safetensors(data: data, name: path), name: path).models[0]
      normalization = model.branches[0].network.network.inputNormalization ?? .inception
    }
    return normalization?.isValid(channels: network.imageChannels) == true ? normalization : nil
  }

  /// Returns the weights for a network, given the contents of the file.
  /// - Throws: `WeightsError` if the format is not supported, or the weights do not fit.
  package func weights(for network: Network, in data: Data) throws -> PretrainedWeights {
    if let advice = ImportedNetwork.exportAdvice(for: path) { throw WeightsError("\(path): \(advice)") }
    if Self.isPyTorchFile(data) {
      throw WeightsError(
        "\(path): found a PyTorch checkpoint; convert it: heatsweep-pth-to-safetensors weights.pth weights.safetensors")
    }
    if includesHead == true {
      let model = try exportedModel(in: data)
      return try weights(model.parameters, of: model.network, for: network)
    }
    guard isONNX else { return try PretrainedWeights(of: network, data: data, name: path) }
    let model = try mappingNetworkErrors {
      try ImportedNetwork(
        onnx: data, name: path, inputShape: network.inputShape, classCount: network.classCount, output: output)
    }
    return try weights(Parameters(model.weights.map { ($0, $1) }), of: model.network, for: network)
  }

  /// Returns the calibrated ensemble in a `.heatsweep` file as one network.
  func exportedModel(in data: Data) throws -> (network: Network, parameters: Parameters, classes: [String]) {
    let pipeline = try Pipeline(Safetensors(data: data, name: path), name: path)
    guard let (network, parameters) = try pipeline.meanNetwork() else {
      throw HeatsweepError("\(path): a model with a predicted crop cannot be trained further; export another arm")
    }
    return (network, parameters, pipeline.classes)
  }

  /// Returns whether `data` looks like a PyTorch checkpoint: a ZIP archive or, before PyTorch 1.6, a pickle.
  private static func isPyTorchFile(_ data: Data) -> Bool {
    let pickleMarker: UInt8 = 0x80
    // A safetensors file may begin with the same bytes by chance, but always has JSON after its 8-byte header length.
    let isSafetensors = data.dropFirst(MemoryLayout<UInt64>.size).first == UInt8(ascii: "{")
    return !isSafetensors && (data.starts(with: "PK".utf8) || data.first == pickleMarker)
  }

  /// Returns the weights of the file's own network for the network of an arm.
  private func weights(_ values: Parameters, of own: Network, for network: Network) throws -> PretrainedWeights {
    let adapted = try mappingNetworkErrors { try own.replacingClassifier(classCount: network.classCount) }
    let shapes = network.parameterShapes
    guard adapted.parameterShapes == shapes else {
      throw WeightsError("\(path): its layers are not those of \(network.name); set `model: {onnx: FILE}` to use them")
    }
    // Only the classifier's shape can still differ, if the file has another number of classes. The classifier is then
    // left out, and so initialized randomly.
    let fitting = values.names.filter { shapes[$0] == values[$0].shape }
    let weights = PretrainedWeights(values.values(of: fitting))
    return try headChange.map { try weights.changingClassifier(of: network, toOutputs: $0.outputs) } ?? weights
  }

  /// Returns the classes that the file of a model names, or else the `config.json` of transformers in its folder; `nil`
  /// if neither does, and for safetensors files.
  func declaredClasses() throws -> [String]? {
    if includesHead == true { return try exportedModel(in: contents()).classes }
    guard isONNX else { return nil }
    let classes = try configuration(in: contents()).classes
    return classes.own ?? classes.beside
  }

  /// Returns the network for images of a format; `nil` unless this is an ONNX file that heatsweep has not exported.
  func thirdPartyNetwork(for format: ImageFormat, normalization: InputNormalization?) throws -> ThirdPartyNetwork? {
    guard isONNX else { return nil }
    let data = try contents()
    guard !Pipeline.isExport(onnx: data) else { return nil }
    var options = InferenceSettings.Options()
    options.size = PixelSize(rows: format.height, columns: format.width)
    options.normalization = normalization
    options.output = output
    options.classes = format.classes
    return try ThirdPartyNetwork(data, name: path, options: options)
  }
}

/// Runs `body`, and rethrows a `NetworkError` as a `WeightsError`.
private func mappingNetworkErrors<Value>(_ body: () throws -> Value) throws -> Value {
  do {
    return try body()
  } catch let error as NetworkError {
    throw WeightsError(error.description)
  }
}

extension Network {
  fileprivate var parameterShapes: [String: Shape] {
    Dictionary(uniqueKeysWithValues: parameterDeclarations.map { ($0.name, $0.shape) })
  }
}
