import Files
import Foundation
import Kernels
import Networks

/// The fields of a message in an ONNX file. Missing ones have default values, as in Protocol Buffers.
struct ONNXMessage {
  private let fields: [(number: Int, value: ProtobufMessage.Value)]

  /// - Parameter part: names the message in errors, such as `an operator`.
  init(_ data: Data, _ part: String) throws {
    guard let fields = ProtobufMessage.fields(of: data) else {
      throw NetworkError("expected an ONNX model: \(part) is corrupt or truncated")
    }
    self.fields = fields
  }

  private func values(_ number: Int) -> [ProtobufMessage.Value] { fields.filter { $0.number == number }.map(\.value) }

  /// Nested messages, texts or bytes.
  func data(_ number: Int) -> [Data] {
    values(number).compactMap { value in
      if case .data(let data) = value { data } else { nil }
    }
  }

  func texts(_ number: Int) -> [String] { data(number).map { String(decoding: $0, as: UTF8.self) } }

  func text(_ number: Int) -> String { texts(number).last ?? "" }

  /// `StringStringEntryProto` messages.
  func entries(_ number: Int) throws -> [String: String] {
    var entries: [String: String] = [:]
    for data in data(number) {
      let entry = try ONNXMessage(data, "an entry")
      entries[entry.text(1)] = entry.text(2)
    }
    return entries
  }

  func integer(_ number: Int) -> Int {
    if case .integer(let integer)? = values(number).last { integer } else { 0 }
  }

  /// A repeated field, packed or not.
  func integers(_ number: Int) throws -> [Int] {
    var integers: [Int] = []
    for value in values(number) {
      if case .integer(let integer) = value { integers.append(integer) }
      guard case .data(var rest) = value else { continue }
      while !rest.isEmpty {
        guard let integer = ProtobufMessage.integer(&rest) else {
          throw NetworkError("a list of integers is truncated")
        }
        integers.append(integer)
      }
    }
    return integers
  }

  /// A repeated field, packed or not.
  func floats(_ number: Int) -> [Float] {
    values(number).flatMap { value -> [Float] in
      switch value {
      case .float(let number): [number]
      case .data(let bytes): bytes.withUnsafeBytes(FloatFormat.float32.numbers)
      default: []
      }
    }
  }
}
