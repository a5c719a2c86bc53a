import Foundation
import Kernels
import ModelExchange
import Networks

/// The formats of weights: ONNX if the path ends with `.onnx`, and otherwise safetensors.
extension WeightsFile {
  var isONNX: Bool { path.lowercased().hasSuffix(".onnx") }

  /// Reads the file without verifying its digest. For ONNX, that includes the weights stored next to it.
  func unverifiedContents() throws -> Data {
    let url = URL(fileURLWithPath: path)
    do {
      return try isONNX ? ImportedNetwork.contents(of: url) : Safetensors.contents(of: url)
    } catch let error as NetworkError {
      throw WeightsError(error.description)
    }
  }

  func metadata(in data: Data) throws -> [String: String] {
    try isONNX ? ONNXMetadata(data).properties : Safetensors(data: data, name: path) { _ in false }.metadata
  }

  /// Returns the weights for a network, given the contents of the file.
  /// - Throws: `WeightsError` if the format is not supported, or the weights do not fit.
  package func weights(for network: Network, in data: Data) throws -> PretrainedWeights {
    if let advice = ImportedNetwork.exportAdvice(for: path) { throw WeightsError("\(path): \(advice)") }
    if Self.isPyTorchFile(data) {
      throw WeightsError(
        "\(path): this is a file of PyTorch; convert it: heatsweep-pth-to-safetensors weights.pth weights.safetensors")
    }
    return try isONNX ? onnxWeights(for: network, in: data) : PretrainedWeights(of: network, data: data, name: path)
  }

  /// Returns whether data is a ZIP archive or, as before PyTorch 1.6, a pickle.
  private static func isPyTorchFile(_ data: Data) -> Bool {
    let pickleMarker: UInt8 = 0x80
    // The length of a safetensors header may begin with the same bytes, but is followed by JSON.
    let isSafetensors = data.dropFirst(MemoryLayout<UInt64>.size).first == UInt8(ascii: "{")
    return !isSafetensors && (data.starts(with: "PK".utf8) || data.first == pickleMarker)
  }

  private func onnxWeights(for network: Network, in data: Data) throws -> PretrainedWeights {
    let model: ImportedNetwork
    let adapted: Network
    do {
      model = try ImportedNetwork(
        onnx: data, name: path, inputShape: network.inputShape, classCount: network.classCount)
      adapted = try model.network.replacingClassifier(classCount: network.classCount)
    } catch let error as NetworkError {
      throw WeightsError(error.description)
    }
    let shapes = network.parameterShapes
    guard adapted.parameterShapes == shapes else {
      throw WeightsError("\(path): its layers are not those of \(network.name); set `model: {onnx: FILE}` to use them")
    }
    // Only the classifier can still differ, by its number of classes. It is then initialized randomly.
    return PretrainedWeights(model.weights.filter { shapes[$0.key] == $0.value.shape })
  }
}

extension Network {
  fileprivate var parameterShapes: [String: Shape] {
    Dictionary(uniqueKeysWithValues: parameterDeclarations.map { ($0.name, $0.shape) })
  }
}
