import Autodiff
import Files
import Foundation
import Kernels

/// Named tensors in the safetensors format: 8 bytes with the length of the header (little endian), a JSON header, and
/// the data. Tensors are Float32 in memory; half precision (`F16`, `BF16`) is converted on reading. Written files
/// contain `F32`.
package struct Safetensors {
  package var tensors: [(name: String, tensor: Tensor)]
  package var metadata: [String: String]

  package init(tensors: [(name: String, tensor: Tensor)], metadata: [String: String] = [:]) {
    self.tensors = tensors
    self.metadata = metadata
  }

  package subscript(name: String) -> Tensor? { tensors.first { $0.name == name }?.tensor }
}

/// An invalid or unreadable weights file. The description contains the file's name.
package struct WeightsError: Error, CustomStringConvertible, Equatable {
  package let description: String

  package init(_ description: String) {
    self.description = description
  }
}

extension Safetensors {
  /// The maximum size of a header, in bytes. Larger headers are rejected before they are parsed, as in the reference
  /// implementation.
  private static let maxHeaderSize = 100_000_000

  private struct TensorInfo: Codable {
    var dtype = "F32"
    let shape: [Int]
    let offsets: [Int]

    private enum CodingKeys: String, CodingKey {
      case dtype, shape
      case offsets = "data_offsets"
    }
  }

  private enum HeaderEntry: Codable {
    case tensor(TensorInfo)
    case metadata([String: String])

    init(from decoder: any Decoder) throws {
      if let info = try? TensorInfo(from: decoder) {
        self = .tensor(info)
      } else {
        self = .metadata(try [String: String](from: decoder))
      }
    }

    func encode(to encoder: any Encoder) throws {
      switch self {
      case .tensor(let info): try info.encode(to: encoder)
      case .metadata(let values): try values.encode(to: encoder)
      }
    }
  }

  package init(contentsOf url: URL) throws {
    try self.init(data: Self.contents(of: url), name: url.path)
  }

  /// Maps a file into memory.
  package static func contents(of url: URL) throws -> Data {
    do {
      return try Data(contentsOf: url, options: .mappedIfSafe)
    } catch {
      throw WeightsError("\(url.path): cannot read the file: \(error.localizedDescription)")
    }
  }

  /// - Parameter isIncluded: whether to read a tensor. Those that are not included may have any type.
  package init(data: Data, name: String, isIncluded: (String) -> Bool = { _ in true }) throws {
    func invalid(_ reason: String) -> WeightsError {
      WeightsError("\(name): invalid safetensors file: \(reason)")
    }

    guard data.count >= 8 else { throw invalid("expected at least 8 bytes, found \(data.count)") }
    let length = data.prefix(8).reversed().reduce(UInt64(0)) { $0 << 8 | UInt64($1) }
    guard length <= UInt64(min(Self.maxHeaderSize, data.count - 8)) else {
      throw invalid("the header should have \(length) bytes, but the file has \(data.count)")
    }
    let header: [String: HeaderEntry]
    do {
      header = try JSONDecoder().decode([String: HeaderEntry].self, from: data.dropFirst(8).prefix(Int(length)))
    } catch {
      throw invalid("the header is not a valid JSON object")
    }
    let body = data.dropFirst(8 + Int(length))
    var infos: [(name: String, info: TensorInfo)] = []
    metadata = [:]
    for (key, entry) in header {
      switch entry {
      case .metadata(let values) where key == "__metadata__": metadata = values
      case .metadata: throw invalid("the entry \"\(key)\" is not a tensor")
      case .tensor(let info): infos.append((key, info))
      }
    }
    // Tensors are sorted by start, then by end: an empty tensor precedes the one that starts at the same offset.
    infos.sort { a, b in
      let first = a.info.offsets
      let second = b.info.offsets
      return first == second ? a.name < b.name : first.lexicographicallyPrecedes(second)
    }
    var end = 0
    tensors = []
    for (key, info) in infos {
      guard let size = FloatFormat.byteCount(of: info.dtype) else {
        throw invalid("\"\(key)\" has the unknown type \(info.dtype)")
      }
      guard let count = Self.elementCount(info.shape) else {
        throw invalid("\"\(key)\" has the invalid shape \(info.shape)")
      }
      guard info.offsets.count == 2, info.offsets[0] == end, info.offsets[1] == end + size * count,
        info.offsets[1] <= body.count
      else { throw invalid("the offsets of \"\(key)\" do not match its shape, or the file is truncated") }
      if isIncluded(key) {
        guard let format = FloatFormat(safetensors: info.dtype) else {
          throw invalid("\"\(key)\" has type \(info.dtype), expected F32, F16 or BF16")
        }
        let buffer = Buffer(uninitialized: count)
        let start = body.startIndex + end
        body[start..<start + size * count].withUnsafeBytes { format.decode($0, to: buffer.pointer) }
        tensors.append((key, Tensor(Shape(info.shape), buffer)))
      }
      end += size * count
    }
    guard end == body.count else { throw invalid("\(body.count - end) bytes follow the last tensor") }
  }

  /// The product of the sizes, or `nil` if a size is negative or the number of bytes could overflow.
  private static func elementCount(_ sizes: [Int]) -> Int? {
    var count = 1
    for size in sizes {
      let (product, overflow) = count.multipliedReportingOverflow(by: size)
      guard size >= 0, !overflow, product < Int.max / 16 else { return nil }
      count = product
    }
    return count
  }

  package func encoded() throws -> Data {
    var header: [String: HeaderEntry] = metadata.isEmpty ? [:] : ["__metadata__": .metadata(metadata)]
    var offset = 0
    for (name, tensor) in tensors {
      let end = offset + tensor.shape.count * 4
      header[name] = .tensor(TensorInfo(shape: tensor.shape.sizes, offsets: [offset, end]))
      offset = end
    }
    var json = try JSONEncoder.stable.encode(header)
    // The header is padded to a multiple of eight bytes, so that the data can be memory-mapped.
    json.append(contentsOf: [UInt8](repeating: UInt8(ascii: " "), count: (8 - json.count % 8) % 8))
    var data = Data(capacity: 8 + json.count + offset)
    withUnsafeBytes(of: UInt64(json.count).littleEndian) { data.append(contentsOf: $0) }
    data.append(json)
    for (_, tensor) in tensors {
      tensor.buffer.withBytes { data.append(contentsOf: $0) }
    }
    // The values of a device that has failed are undefined.
    try DefaultDevice.current?.throwPendingError()
    return data
  }

  package func write(to url: URL) throws {
    try DurableFile.write(encoded(), to: url.path)
  }
}

extension FloatFormat {
  fileprivate init?(safetensors name: String) {
    switch name {
    case "F32": self = .float32
    case "F16": self = .float16
    case "BF16": self = .bfloat16
    default: return nil
    }
  }

  /// Returns the number of bytes per element of any type in a file.
  fileprivate static func byteCount(of name: String) -> Int? {
    switch name {
    case "BOOL", "U8", "I8", "F8_E4M3", "F8_E5M2": 1
    case "F16", "BF16", "I16", "U16": 2
    case "F32", "I32", "U32": 4
    case "F64", "I64", "U64": 8
    default: nil
    }
  }
}
