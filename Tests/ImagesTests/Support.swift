import CZlib
import Foundation
import Images
import Testing

/// Reference files by `scripts/golden/image_files.py`, with their contents as read by Pillow, NumPy and nibabel.
enum Golden {
  static func url(_ name: String) throws -> URL {
    let folder = try #require(Bundle.module.url(forResource: "Golden", withExtension: nil))
    return folder.appending(path: name)
  }

  static func data(_ name: String) throws -> Data {
    try Data(contentsOf: url(name))
  }

  static func cases<Case: Decodable>(_ name: String) throws -> [Case] {
    let decoder = JSONDecoder()
    decoder.nonConformingFloatDecodingStrategy = .convertFromString(
      positiveInfinity: "inf", negativeInfinity: "-inf", nan: "nan")
    return try decoder.decode(File<Case>.self, from: data("\(name).json")).cases
  }

  private struct File<Case: Decodable>: Decodable {
    var cases: [Case]
  }
}

/// Whether numbers are identical, including NaN and the sign of zero.
func isSame<Number: BinaryFloatingPoint>(_ a: [Number], _ b: [Number]) -> Bool {
  a.count == b.count && zip(a, b).allSatisfy { $0.isNaN && $1.isNaN || $0 == $1 && $0.sign == $1.sign }
}

/// Expects a one-line error that names the file and contains a text.
func expectError(
  _ part: String, file: String = "file", _ comment: Comment? = nil, sourceLocation: SourceLocation = #_sourceLocation,
  _ body: () throws -> Void
) {
  let error = #expect(throws: ImageFileError.self, comment, sourceLocation: sourceLocation) { try body() }
  guard let error else { return }
  #expect(error.file == file, comment, sourceLocation: sourceLocation)
  #expect(error.reason.contains(part), comment, sourceLocation: sourceLocation)
  let line = "\(error)"
  let isShort = line.count < 600 && !line.contains { $0.isNewline }
  #expect(isShort, comment, sourceLocation: sourceLocation)
}

/// Runs `body` with a temporary file.
func withFile<Value>(_ contents: Data, _ body: (URL) throws -> Value) throws -> Value {
  let url = FileManager.default.temporaryDirectory.appending(path: "image-files-\(UUID().uuidString)")
  try contents.write(to: url)
  defer { try? FileManager.default.removeItem(at: url) }
  return try body(url)
}

/// Compresses data by zlib: `window` is 15 for the zlib format, 31 for gzip, -15 for raw Deflate.
func compressed(_ data: Data, window: Int32) throws -> Data {
  var stream = z_stream()
  let started = deflateInit2_(
    &stream, 9, Z_DEFLATED, window, 9, Z_DEFAULT_STRATEGY, ZLIB_VERSION, Int32(MemoryLayout<z_stream>.size))
  try #require(started == Z_OK)
  defer { deflateEnd(&stream) }
  var input = Array(data)
  var output = [UInt8](repeating: 0, count: Int(deflateBound(&stream, UInt(input.count))))
  // The buffers outlive the call, and zlib gets their sizes.
  let status = input.withUnsafeMutableBufferPointer { source in
    output.withUnsafeMutableBufferPointer { target in
      stream.next_in = source.baseAddress
      stream.avail_in = UInt32(source.count)
      stream.next_out = target.baseAddress
      stream.avail_out = UInt32(target.count)
      return deflate(&stream, Z_FINISH)
    }
  }
  try #require(status == Z_STREAM_END)
  return Data(output.prefix(Int(stream.total_out)))
}

func checksum(_ data: Data) -> UInt32 {
  // The buffer outlives the call, and zlib gets its size.
  data.withUnsafeBytes { UInt32(crc32_z(0, $0.bindMemory(to: UInt8.self).baseAddress, $0.count)) }
}

extension FixedWidthInteger {
  var littleEndianBytes: Data { withUnsafeBytes(of: littleEndian) { Data($0) } }

  var bigEndianBytes: Data { withUnsafeBytes(of: bigEndian) { Data($0) } }
}
