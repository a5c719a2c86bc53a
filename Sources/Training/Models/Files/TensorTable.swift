import Autodiff
import Files
import Foundation
import Kernels
import Networks
import Synchronization

/// The tensors of a model's file, to which its description refers by keys. A tensor that several networks share is
/// stored once, and shared again when the file is read.
package final class TensorTable: Sendable {
  // A key is only refused if it is empty.
  private static let userInfoKey = CodingUserInfoKey(rawValue: "tensors")!

  /// The key of the description in the file's metadata.
  private static let descriptionKey = "heatsweep_model"

  private struct Contents {
    var keys: [String] = []
    var values: [String: Value] = [:]
    var keysByBuffer: [ObjectIdentifier: String] = [:]

    /// The keys that stand for pretrained tensors, and that no other tensor may get.
    var pretrainedNames: Set<String> = []
  }

  private let contents: Mutex<Contents>

  /// Weights that the reader of the file has too, and that are therefore not stored.
  private let pretrained: PretrainedWeights?

  private init(_ values: [String: Value], pretrained: PretrainedWeights?) {
    contents = Mutex(Contents(values: values))
    self.pretrained = pretrained
  }

  /// Returns a safetensors file with the tensors of a model, and with the rest of it as JSON in the metadata.
  /// - Parameter pretrained: tensors that equal these are left out.
  package static func file(of model: some Encodable, omitting pretrained: PretrainedWeights?) throws -> Safetensors {
    let table = TensorTable([:], pretrained: pretrained)
    let encoder = JSONEncoder.stable
    encoder.userInfo[userInfoKey] = table
    let description = String(decoding: try encoder.encode(model), as: UTF8.self)
    let values = table.contents.withLock { contents in
      contents.keys.compactMap { key in contents.values[key].map { (key, $0) } }
    }
    return Safetensors(
      tensors: values.map { ($0, Tensor($1.shape, $1.buffer)) },
      metadata: [descriptionKey: description, ModelFormat.key: "\(ModelFormat.version)"])
  }

  /// Reads the result of `file(of:omitting:)`.
  /// - Parameter name: the name of the file, for error messages.
  /// - Throws: `WeightsError` if the file is damaged, or is no such file.
  package static func model<Model: Decodable>(
    _: Model.Type, in file: Safetensors, name: String, pretrained: PretrainedWeights?, pool: WeightPool = WeightPool()
  ) throws -> Model {
    guard let description = file.metadata[descriptionKey] else {
      throw WeightsError("\(name): not a model that heatsweep has trained")
    }
    try ModelFormat.check(file.metadata, of: name)
    let tensors = file.tensors.map { ($0.name, pool.shared($0.tensor.value, name: $0.name)) }
    let values = Dictionary(tensors) { first, _ in first }
    let decoder = JSONDecoder()
    decoder.userInfo[userInfoKey] = TensorTable(values, pretrained: pretrained)
    do {
      return try decoder.decode(Model.self, from: Data(description.utf8))
    } catch is DecodingError {
      throw WeightsError("\(name): the description of the model is damaged")
    } catch {
      throw WeightsError("\(name): \(error)")
    }
  }

  static func of(_ userInfo: [CodingUserInfoKey: Any]) throws -> TensorTable {
    guard let table = userInfo[userInfoKey] as? TensorTable else {
      throw WeightsError("networks can only be stored with a table of their tensors")
    }
    return table
  }

  /// Stores a tensor and returns its key: its name, with a number if another tensor has this name.
  func add(_ value: Value, name: String) -> String {
    contents.withLock { contents in
      if let key = contents.keysByBuffer[ObjectIdentifier(value.buffer)] { return key }
      let isPretrained = pretrained?[name].map { $0.buffer.hasSameContents(as: value.buffer) } ?? false
      if isPretrained, contents.values[name] == nil {
        contents.pretrainedNames.insert(name)
        return name
      }
      if isPretrained { return Self.pretrainedPrefix + name }
      var key = name
      var number = 1
      while contents.values[key] != nil || contents.pretrainedNames.contains(key) {
        number += 1
        key = "\(number)/\(name)"
      }
      contents.keys.append(key)
      contents.values[key] = value
      contents.keysByBuffer[ObjectIdentifier(value.buffer)] = key
      return key
    }
  }

  /// Marks the key of a pretrained tensor whose name a trained one has.
  private static let pretrainedPrefix = "pretrained/"

  func value(_ key: String, shape: Shape) throws -> Value {
    let stored = contents.withLock { $0.values[key] }
    guard let value = stored ?? pretrained?[String(key.trimmingPrefix(Self.pretrainedPrefix))] else {
      throw WeightsError("the tensor \"\(key)\" is missing")
    }
    guard value.shape == shape else {
      throw WeightsError("the tensor \"\(key)\" has shape \(value.shape), expected \(shape)")
    }
    return value
  }
}
