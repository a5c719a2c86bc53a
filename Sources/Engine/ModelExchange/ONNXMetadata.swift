import Foundation

/// What an ONNX file states besides the network itself (see `ONNXFile`).
public struct ONNXMetadata {
  /// The texts in the file's `metadata_props` by key, such as `mean` and `std`.
  public private(set) var properties: [String: String] = [:]

  /// The number of layers that contain a batch normalization. PyTorch's exporters combine them by default.
  public private(set) var foldedNormalizationCount = 0

  /// The metadata are empty if the data is not an ONNX model.
  public init(_ data: Data) {
    guard let model = try? ONNXMessage(data, "the file") else { return }
    properties = (try? model.entries(14)) ?? [:]
    let graph = model.data(7).last.flatMap { try? ONNXMessage($0, "its graph") }
    foldedNormalizationCount = graph?.data(1).count(where: Self.containsNormalization) ?? 0
  }

  /// Whether an operator contains a batch normalization: the exporter based on TorchScript then names the weights
  /// `onnx::Conv_193`, and the one based on `torch.export` lists the transformations.
  private static func containsNormalization(_ data: Data) -> Bool {
    guard let node = try? ONNXMessage(data, "an operator") else { return false }
    let inputs = node.texts(1)
    let rule = (try? node.entries(9))?["pkg.onnxscript.rewriter.rule_name"]
    return inputs.count == 3 && inputs.dropFirst().allSatisfy { $0.hasPrefix("onnx::Conv_") }
      || rule?.contains("FuseBatchNorm") == true
  }
}
