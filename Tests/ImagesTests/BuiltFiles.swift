import Foundation

/// A `.npy` file with any header.
func builtNPY(header: String, body: Int = 0, version: UInt8 = 1) -> Data {
  let text = Data(header.utf8)
  let length = version == 1 ? UInt16(text.count).littleEndianBytes : UInt32(text.count).littleEndianBytes
  return Data([0x93] + Array("NUMPY".utf8) + [version, 0]) + length + text + Data(count: body)
}

func builtNPY(type: String = "<f4", shape: String = "(2,)", body: Int = 8) -> Data {
  builtNPY(header: "{'descr': '\(type)', 'fortran_order': False, 'shape': \(shape), }\n", body: body)
}

/// A zip file of one entry with configurable fields.
struct BuiltZip {
  var name = "a.npy"
  var method: UInt16 = 8
  var flags: UInt16 = 0
  var contents: Data
  var checksum: UInt32?

  /// Sizes in the directory; `nil` for the correct ones.
  var size: UInt32?

  var compressedSize: UInt32?
  var start: UInt32 = 0
  var extra = Data()
  var localName: String?
  var copies = 1

  func file() throws -> Data {
    let stored = method == 8 ? try compressed(contents, window: -15) : contents
    var fields = Data()
    for field in [20, flags, method, 0, 33] {
      fields += field.littleEndianBytes
    }
    fields += (checksum ?? ImagesTests.checksum(contents)).littleEndianBytes
    fields += (compressedSize ?? UInt32(stored.count)).littleEndianBytes
    fields += (size ?? UInt32(contents.count)).littleEndianBytes
    let local = localName ?? name
    var body = UInt32(0x0403_4B50).littleEndianBytes + fields
    body += UInt16(local.utf8.count).littleEndianBytes + Data([0, 0]) + Data(local.utf8) + stored
    var entry = UInt32(0x0201_4B50).littleEndianBytes + Data([20, 3]) + fields
    entry += UInt16(name.utf8.count).littleEndianBytes + UInt16(extra.count).littleEndianBytes
    entry += Data(repeating: 0, count: 10) + start.littleEndianBytes + Data(name.utf8) + extra
    let directory = (0..<copies).reduce(Data()) { all, _ in all + entry }
    return body + directory + Self.end(count: copies, size: directory.count, start: body.count)
  }

  static func end(count: Int, size: Int, start: Int) -> Data {
    var end = UInt32(0x0605_4B50).littleEndianBytes + Data(repeating: 0, count: 4)
    end += UInt16(count).littleEndianBytes + UInt16(count).littleEndianBytes
    return end + UInt32(size).littleEndianBytes + UInt32(start).littleEndianBytes + Data([0, 0])
  }
}

/// A PNG file made of chunks, possibly invalid.
struct BuiltPNG {
  var width: UInt32 = 3
  var height: UInt32 = 2
  var depth: UInt8 = 8
  var color: UInt8 = 0

  /// Chunks between the header and the samples.
  var before: [(type: String, body: Data)] = []

  /// The rows, each after its filter byte.
  var rows = Data([0, 1, 2, 3, 0, 4, 5, 6])

  static let signature = Data([0x89, 0x50, 0x4E, 0x47, 0x0D, 0x0A, 0x1A, 0x0A])

  static func chunk(_ type: String, _ body: Data) -> Data {
    let content = Data(type.utf8) + body
    return UInt32(body.count).bigEndianBytes + content + checksum(content).bigEndianBytes
  }

  var header: Data {
    Self.signature
      + Self.chunk("IHDR", width.bigEndianBytes + height.bigEndianBytes + Data([depth, color, 0, 0, 0]))
      + before.reduce(Data()) { $0 + Self.chunk($1.type, $1.body) }
  }

  func file() throws -> Data {
    header + Self.chunk("IDAT", try compressed(rows, window: 15)) + Self.chunk("IEND", Data())
  }
}

/// A little-endian NIfTI-1 file of the 16-bit integers 0, 1, 2, ..., with configurable fields.
struct BuiltNIfTI {
  var dimensions: [Int16] = [3, 4, 3, 2, 1, 1, 1, 1]
  var type: Int16 = 4
  var spacing: [Float] = [1, 1.5, 1.25, 8, 1, 1, 1, 1]
  var offset: Float = 352
  var slope: Float = 0
  var intercept: Float = 0
  var units: UInt8 = 2
  var magic = "n+1\0"
  var headerSize: Int32 = 348
  var voxels = 24

  func file() -> Data {
    var data = Data(count: 352)

    func set(_ start: Int, _ bytes: Data) {
      data.replaceSubrange(start..<start + bytes.count, with: bytes)
    }

    set(0, headerSize.littleEndianBytes)
    for (index, extent) in dimensions.enumerated() {
      set(40 + 2 * index, extent.littleEndianBytes)
    }
    set(70, type.littleEndianBytes)
    for (index, distance) in spacing.enumerated() {
      set(76 + 4 * index, distance.bitPattern.littleEndianBytes)
    }
    set(108, offset.bitPattern.littleEndianBytes)
    set(112, slope.bitPattern.littleEndianBytes)
    set(116, intercept.bitPattern.littleEndianBytes)
    data[123] = units
    set(344, Data(magic.utf8))
    for number in 0..<voxels {
      data += Int16(number).littleEndianBytes
    }
    return data
  }
}
