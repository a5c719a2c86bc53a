import Foundation

/// A Protocol Buffers message, the encoding of ONNX models and TensorBoard events. Field numbers and types must match
/// the message's `.proto` file, which is not checked. https://protobuf.dev/programming-guides/encoding
package struct ProtobufMessage: ExpressibleByDictionaryLiteral, Sendable {
  package enum Value: Sendable {
    /// For enumerations and all integer types except `sint` and `fixed`.
    case integer(Int)

    case integers([Int])
    case float(Float)
    case double(Double)
    case text(String)
    case data(Data)
    case message(ProtobufMessage)
  }

  package private(set) var bytes = Data()

  package init(dictionaryLiteral fields: (Int, Value)...) {
    for (number, value) in fields { add(number, value) }
  }

  /// Appends a tag, which is the field number and, in its lowest three bits, the wire type (0 for a varint, 1 for 64
  /// bits, 2 for a length and as many bytes, 5 for 32 bits), and the value.
  package mutating func add(_ number: Int, _ value: Value) {
    switch value {
    case .integer(let integer):
      append(number << 3)
      append(integer)
    case .double(let double):
      append(number << 3 | 1)
      withUnsafeBytes(of: double.bitPattern.littleEndian) { bytes.append(contentsOf: $0) }
    case .float(let float):
      append(number << 3 | 5)
      withUnsafeBytes(of: float.bitPattern.littleEndian) { bytes.append(contentsOf: $0) }
    case .data(let data):
      append(number << 3 | 2)
      append(data.count)
      bytes.append(data)
    case .text(let text): add(number, .data(Data(text.utf8)))
    case .message(let message): add(number, .data(message.bytes))
    case .integers(let integers):
      var packed = ProtobufMessage()
      for integer in integers { packed.append(integer) }
      add(number, .message(packed))
    }
  }

  /// Appends a varint: seven bits per byte, the lowest first; the highest bit is set except in the last byte.
  private mutating func append(_ integer: Int) {
    var bits = UInt64(bitPattern: Int64(integer))
    while bits >= 0x80 {
      bytes.append(UInt8(truncatingIfNeeded: bits) | 0x80)
      bits >>= 7
    }
    bytes.append(UInt8(bits))
  }

  /// With `data` for texts, bytes and nested messages; `nil` if the data is not a valid message.
  package static func fields(of bytes: Data) -> [(number: Int, value: Value)]? {
    var rest = bytes[...]
    var fields: [(number: Int, value: Value)] = []
    while !rest.isEmpty {
      guard let tag = integer(&rest), tag >> 3 > 0 else { return nil }
      switch tag & 7 {
      case 0:
        guard let integer = integer(&rest) else { return nil }
        fields.append((tag >> 3, .integer(integer)))
      case 1:
        guard let bits = fixed(&rest, UInt64.self) else { return nil }
        fields.append((tag >> 3, .double(Double(bitPattern: bits))))
      case 2:
        guard let count = integer(&rest), 0...rest.count ~= count else { return nil }
        fields.append((tag >> 3, .data(rest.prefix(count))))
        rest = rest.dropFirst(count)
      case 5:
        guard let bits = fixed(&rest, UInt32.self) else { return nil }
        fields.append((tag >> 3, .float(Float(bitPattern: bits))))
      default: return nil
      }
    }
    return fields
  }

  /// Removes an integer from the beginning of some bytes; `nil` if it is incomplete.
  package static func integer(_ rest: inout Data) -> Int? {
    var integer: UInt64 = 0
    for shift in stride(from: 0, to: 64, by: 7) {
      guard let byte = rest.popFirst() else { return nil }
      integer |= UInt64(byte & 0x7F) << UInt64(shift)
      if byte < 0x80 { return Int(truncatingIfNeeded: integer) }
    }
    return nil
  }

  private static func fixed<Bits: FixedWidthInteger>(_ rest: inout Data, _: Bits.Type) -> Bits? {
    let size = MemoryLayout<Bits>.size
    guard rest.count >= size else { return nil }
    defer { rest = rest.dropFirst(size) }
    return rest.prefix(size).reversed().reduce(0) { $0 << 8 | Bits($1) }
  }
}
