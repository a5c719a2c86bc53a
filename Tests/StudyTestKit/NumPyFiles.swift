import Foundation
import Images

extension NumPyWriter {
  package static func npy(shape: [Int], uint8 values: [UInt8]) -> Data {
    npy(shape: shape, type: "|u1", Data(values))
  }

  package static func npy(shape: [Int], uint16 values: [UInt16]) -> Data {
    npy(shape: shape, type: "<u2", bytes(values))
  }

  package static func npy(shape: [Int], int64 values: [Int64]) -> Data {
    npy(shape: shape, type: "<i8", bytes(values))
  }

  package static func npz(_ arrays: [(name: String, npy: Data)]) -> Data {
    archive(of: arrays.map { ("\($0.name).npy", $0.npy) })
  }

  /// A zip file, not compressed, as specified by PKWARE's APPNOTE 6.3.
  package static func archive(of files: [(name: String, contents: Data)]) -> Data {
    var body = Data()
    var directory = Data()
    for (name, contents) in files {
      let file = Data(name.utf8)
      let start = UInt32(body.count)
      // Version, flags, method, time and date; checksum and sizes; the lengths of the name and of extra fields.
      var fields = bytes([20, 0, 0, 0, 33] as [UInt16])
      fields += bytes([checksum(contents), UInt32(contents.count), UInt32(contents.count)])
      fields += bytes([UInt16(file.count), 0])
      for part in [bytes([0x0403_4B50] as [UInt32]), fields, file, contents] {
        body += part
      }
      let signature = bytes([0x0201_4B50] as [UInt32])
      for part in [signature, Data([20, 0]), fields, Data(count: 10), bytes([start]), file] {
        directory += part
      }
    }
    let count = UInt16(files.count)
    var end = bytes([0x0605_4B50] as [UInt32])
    end += bytes([0, 0, count, count])
    end += bytes([UInt32(directory.count), UInt32(body.count)])
    return body + directory + end + Data(count: 2)
  }

  /// The numbers in little-endian order.
  private static func bytes<Number: FixedWidthInteger>(_ numbers: [Number]) -> Data {
    numbers.reduce(into: Data()) { data, number in
      withUnsafeBytes(of: number.littleEndian) { data.append(contentsOf: $0) }
    }
  }

  /// CRC-32.
  private static func checksum(_ data: Data) -> UInt32 {
    ~data.reduce(~UInt32(0)) { checksum, byte in
      (0..<8).reduce(checksum ^ UInt32(byte)) { value, _ in value >> 1 ^ (value & 1 == 1 ? 0xEDB8_8320 : 0) }
    }
  }
}
