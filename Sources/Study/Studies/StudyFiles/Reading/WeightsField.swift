import Documents
import Foundation
import Networks

extension DocumentField {
  /// The value of the field `weights`: `auto`, `none`, a path, or a name on the Hugging Face Hub.
  func weightsName() throws -> String {
    guard let text = node.text, !text.isEmpty, !text.utf8.contains(0) else {
      throw error(
        expected: "`auto`, `none`, the path of a safetensors file, or weights such as timm/resnet18.a1_in1k")
    }
    return text
  }
}

extension WeightsFile {
  /// The file that the field `weights` names, with its digest; `nil` for random weights.
  /// - Parameters:
  ///   - field: the field that names the weights. `nil` or `auto` selects `modelWeights`, the weights in the model's
  ///     ONNX file.
  ///   - directory: the base of relative paths; `nil` to read no files.
  static func named(
    by field: DocumentField?, for model: ModelKind, _ network: Network?, directory: URL?, modelWeights: WeightsFile?
  ) throws -> WeightsFile? {
    let name = try field?.weightsName() ?? "auto"
    guard let field, name != "auto" else { return modelWeights }
    guard name != "none" else {
      if let constant = network?.parameterDeclarations.first(where: { $0.role == .constant }) {
        throw field.error(
          """
          \(model.name) has constants in its ONNX file, such as \(constant.name); instead of `none`, name the ONNX \
          file of a model with random weights
          """
        )
      }
      return nil
    }
    guard let directory, let network else { return WeightsFile(path: name, digest: "") }
    let url = try Self.url(name, relativeTo: directory, field)
    if let own = model.architecture, let found = architecture(of: url), found != own.timmName {
      // Related architectures have weights of the same names and shapes, but compute something else.
      let problem = "these are weights of \(found), and the model is \(own.name)"
      if let other = Architecture.all.first(where: { $0.timmName == found }) {
        throw field.error("\(problem); set `model: \(other.name)`")
      }
      throw field.error(
        """
        \(problem); to train \(found), run `heatsweep-export-model timm:\(found) \(found).onnx` and set \
        `model: {onnx: \(found).onnx}`
        """)
    }
    do {
      return try WeightsFile(contentsOf: url, for: network)
    } catch let error as WeightsError {
      throw field.error("weights do not fit \(network.name): \(error)")
    }
  }

  /// The name in timm of a file's architecture, if the configuration next to it or the file's name state it.
  private static func architecture(of file: URL) -> String? {
    let name = file.deletingPathExtension().lastPathComponent
    // Those converted from TensorFlow have other paddings, and are the only ones that timm's file names distinguish.
    return TimmConfiguration.read(beside: file)?.architecture ?? (name.hasPrefix("tf_") ? name : nil)
  }

  /// The URL of a file, of the file `model.safetensors` in a folder, or of downloaded weights.
  private static func url(_ path: String, relativeTo directory: URL, _ field: DocumentField) throws -> URL {
    let url = URL(fileURLWithPath: path, relativeTo: directory).standardizedFileURL
    var isDirectory: ObjCBool = false
    if FileManager.default.fileExists(atPath: url.path, isDirectory: &isDirectory) {
      guard isDirectory.boolValue else { return url }
      let file = url.appending(path: HubWeights.weightsFileName)
      guard FileManager.default.fileExists(atPath: file.path) else {
        throw field.error("the folder \(url.path) has no file \(HubWeights.weightsFileName)")
      }
      return file
    }
    guard let weights = HubWeights(repository: path) else {
      throw field.error(
        "no file at \(url.path); for weights of the Hugging Face Hub, write a name such as timm/resnet18.a1_in1k")
    }
    guard weights.isDownloaded else {
      throw field.error(
        """
        no file at \(url.path); if this is a name on the Hugging Face Hub, run 'heatsweep fetch \
        \(weights.repository)'
        """
      )
    }
    return weights.file
  }
}
