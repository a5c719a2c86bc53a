import DatasetSources
import Documents
import Foundation
import Models
import Networks

extension DocumentField {
  func weightsSpecifier() throws -> String {
    try nonEmptyText(
      expected: "`auto`, `none`, the path of a safetensors file, or weights such as timm/resnet18.a1_in1k")
  }

  /// Returns the weights file that the field names; `nil` for `none`, which means random initialization.
  /// - Parameter directory: the base of relative paths.
  /// - Precondition: the field's value is not `auto`.
  func weights(for model: ModelKind, network: Network, directory: URL, output: String? = nil) throws -> WeightsFile? {
    let name = try weightsSpecifier()
    if name == "none" {
      guard let constant = network.parameterDeclarations.first(where: { $0.role == .constant }) else { return nil }
      throw error(
        """
        \(model.name) has constants in its ONNX file, such as \(constant.name), which cannot be reinitialized; \
        instead of `none`, name the ONNX file of a model with random weights
        """)
    }
    let url = try weightsURL(name, relativeTo: directory)
    if let architecture = model.architecture { try checkWeights(at: url, belongTo: architecture) }
    do {
      return try WeightsFile(contentsOf: url, for: network, output: output)
    } catch let problem as WeightsError {
      throw error("weights do not fit \(network.name): \(problem)")
    }
  }

  /// Throws if a weights file is known to be for another architecture. Comparing parameter names and shapes is not
  /// enough, since related architectures can share both and still compute different functions.
  private func checkWeights(at url: URL, belongTo architecture: Architecture) throws {
    let name = url.deletingPathExtension().lastPathComponent
    // Without a configuration file, the file name is trusted only if it has timm's prefix `tf_`. That prefix marks
    // ports from TensorFlow, which need different padding.
    let declared = WeightsConfiguration(of: url).architecture ?? (name.hasPrefix("tf_") ? name : nil)
    guard let found = declared, found != architecture.timmName else { return }
    let problem = "these are weights of \(found), and the model is \(architecture.name)"
    if let other = Architecture.all.first(where: { $0.timmName == found }) {
      throw error(
        """
        \(problem); set `model: \(other.name)`. To search over pretrained networks, remove `weights`, and write \
        `model: {choice: [timm/resnet18.a1_in1k, timm/resnet50.a1_in1k]}`
        """)
    }
    throw error(
      """
      \(problem); to train \(found), run `heatsweep-export-model timm:\(found) \(found).onnx` and set \
      `model: {onnx: \(found).onnx}`
      """)
  }

  /// Returns the URL of a file, of the file `model.safetensors` in a folder, or of downloaded weights.
  private func weightsURL(_ path: String, relativeTo directory: URL) throws -> URL {
    let url = URL(fileURLWithPath: path, relativeTo: directory).standardizedFileURL
    if let kind = PathKind(of: url.path) {
      guard kind == .directory else { return url }
      let file = url.appending(path: HubWeights.weightsFileName)
      guard FileManager.default.fileExists(atPath: file.path) else {
        throw error("the folder \(url.path) has no file \(HubWeights.weightsFileName); \(HubWeights.conversionAdvice)")
      }
      return file
    }
    let problem = "no file at \(url.path)"
    guard let weights = HubWeights(repository: path) else {
      throw error("\(problem); for weights of the Hugging Face Hub, write a name such as timm/resnet18.a1_in1k")
    }
    guard weights.isDownloaded else {
      throw error("\(problem); if this is a name on the Hugging Face Hub, run 'heatsweep fetch \(weights.repository)'")
    }
    return weights.file
  }
}
