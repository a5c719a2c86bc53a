import Foundation

/// A JSON document that keeps its integers exact, and in which any value can be replaced.
indirect enum JSONValue {
  /// A number, `true`, `false`, `null` or any other source text.
  case literal(String)

  case text(String)
  case list([JSONValue])
  case object([String: JSONValue])

  /// A text that is itself a JSON document, as in the metadata of safetensors and ONNX files.
  case embedded(JSONValue)

  enum Step {
    case key(String)
    case index(Int)
  }

  var source: String {
    switch self {
    case .literal(let source): source
    case .text(let text): Self.quoted(text)
    case .list(let elements): "[" + elements.map(\.source).joined(separator: ",") + "]"
    case .object(let fields):
      "{" + fields.sorted { $0.key < $1.key }.map { Self.quoted($0) + ":" + $1.source }.joined(separator: ",") + "}"
    case .embedded(let value): Self.quoted(value.source)
    }
  }

  /// Returns the document with another value at a path; without that value for `nil`.
  func replacing(_ path: ArraySlice<Step>, by new: JSONValue?) -> JSONValue? {
    guard let step = path.first else { return new }
    switch (self, step) {
    case (.embedded(let value), _): return value.replacing(path, by: new).map(JSONValue.embedded)
    case (.object(var fields), .key(let key)):
      fields[key] = (fields[key] ?? .literal("null")).replacing(path.dropFirst(), by: new)
      return .object(fields)
    case (.list(var elements), .index(let index)):
      let changed = elements[index].replacing(path.dropFirst(), by: new)
      elements.replaceSubrange(index...index, with: changed.map { [$0] } ?? [])
      return .list(elements)
    default: return self
    }
  }

  private static func quoted(_ text: String) -> String {
    var bytes = [UInt8(ascii: "\"")]
    for byte in text.utf8 {
      switch byte {
      case UInt8(ascii: "\""), UInt8(ascii: "\\"): bytes += [UInt8(ascii: "\\"), byte]
      case ..<0x20: bytes += String(format: "\\u%04x", Int(byte)).utf8
      default: bytes.append(byte)
      }
    }
    return String(decoding: bytes, as: UTF8.self) + "\""
  }
}

extension JSONValue: Decodable {
  init(from decoder: any Decoder) throws {
    let value = try decoder.singleValueContainer()
    if value.decodeNil() {
      self = .literal("null")
    } else if let text = try? value.decode(String.self) {
      let isDocument = text.hasPrefix("{") || text.hasPrefix("[")
      let document = isDocument ? try? JSONDecoder().decode(JSONValue.self, from: Data(text.utf8)) : nil
      self = document.map(JSONValue.embedded) ?? .text(text)
    } else if let flag = try? value.decode(Bool.self) {
      self = .literal("\(flag)")
    } else if let number = try? value.decode(Double.self) {
      let integer = (try? value.decode(Int.self))?.description ?? (try? value.decode(UInt64.self))?.description
      self = .literal(number == number.rounded() ? integer ?? "\(number)" : "\(number)")
    } else if (try? decoder.unkeyedContainer()) != nil {
      self = .list(try value.decode([JSONValue].self))
    } else {
      self = .object(try value.decode([String: JSONValue].self))
    }
  }
}
