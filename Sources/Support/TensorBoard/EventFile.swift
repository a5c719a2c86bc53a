import Files
import Foundation

/// A TensorBoard event file. Only complete records are appended, so that TensorBoard can read it at any time. An
/// existing file is continued, without an incomplete record at its end.
final class EventFile {
  private static let prefix = "events.out.tfevents."
  private static let suffix = ".heatsweep"
  private let path: String
  private let descriptor: Int32
  private var size = 0

  /// - Parameter visit: called with each existing record.
  /// - Throws: `FileError`, or `HeatsweepError` if the file is damaged or another process is writing to it.
  init(directory: URL, startTime: Date, visit: (Data) throws -> Void) throws {
    let newName = "\(Self.prefix)\(Int(startTime.timeIntervalSince1970))\(Self.suffix)"
    path = directory.appending(path: try Self.names(in: directory).max() ?? newName).path
    descriptor = open(path, O_RDWR | O_CREAT | O_APPEND | O_CLOEXEC, 0o644)
    guard descriptor >= 0 else { throw FileError(path: path, action: "open", code: errno) }
    guard flock(descriptor, LOCK_EX | LOCK_NB) == 0 else {
      throw HeatsweepError("\(path): another process is writing to this file")
    }
    guard let data = FileManager.default.contents(atPath: path) else {
      throw FileError(path: path, action: "read", code: EIO)
    }
    while let (record, end) = try TFRecord.read(from: data, at: size, path: path) {
      try visit(record)
      size = end
    }
    guard size == data.count || ftruncate(descriptor, off_t(size)) == 0 else {
      throw FileError(path: path, action: "truncate", code: errno)
    }
  }

  deinit {
    close(descriptor)
  }

  var isEmpty: Bool { size == 0 }

  /// Appends a record. If this fails, the file remains unchanged.
  func append(_ record: Data) throws {
    let bytes = TFRecord.encoded(record)
    var written = 0
    while written < bytes.count {
      let count = bytes[written...].withUnsafeBytes { write(descriptor, $0.baseAddress, $0.count) }
      if count < 0, errno == EINTR { continue }
      guard count > 0 else {
        let code = errno
        ftruncate(descriptor, off_t(size))
        throw FileError(path: path, action: "write", code: code)
      }
      written += count
    }
    size += written
  }

  /// This program's event files in a directory, which is created if it does not exist.
  private static func names(in directory: URL) throws -> [String] {
    do {
      try directory.makeDirectory(depth: 1)
      return try FileManager.default.contentsOfDirectory(atPath: directory.path).filter {
        $0.hasPrefix(prefix) && $0.hasSuffix(suffix)
      }
    } catch {
      throw HeatsweepError(error, at: directory.path)
    }
  }
}

/// TFRecord files: the length in eight bytes, its checksum, the record, its checksum; all little-endian.
enum TFRecord {
  private static let header = 12
  private static let footer = 4

  static func encoded(_ record: Data) -> Data {
    let length = bytes(UInt64(record.count))
    return Data(length) + bytes(CRC32C.masked(length)) + record + bytes(CRC32C.masked(record))
  }

  /// Returns a record and the offset of the next one; `nil` if the file ends here or within an incomplete record.
  /// - Parameter start: the position to read from, at most the file's size.
  static func read(from file: Data, at start: Int, path: String) throws -> (record: Data, end: Int)? {
    var damage: HeatsweepError {
      HeatsweepError("\(path): damaged at byte \(start); remove the file to create a new one")
    }

    guard file.count - start >= header else { return nil }
    let length = file[start..<start + 8]
    guard number(file, start + 8) == CRC32C.masked(length) else { throw damage }
    let count = UInt64(number(file, start + 4)) << 32 | UInt64(number(file, start))
    guard count <= UInt64(file.count - start), Int(count) <= file.count - start - header - footer else { return nil }
    let end = start + header + Int(count)
    let record = file[start + header..<end]
    guard number(file, end) == CRC32C.masked(record) else { throw damage }
    return (record, end + footer)
  }

  private static func bytes<Number: FixedWidthInteger>(_ number: Number) -> [UInt8] {
    withUnsafeBytes(of: number.littleEndian) { Array($0) }
  }

  private static func number(_ file: Data, _ start: Int) -> UInt32 {
    file[start..<start + 4].reversed().reduce(0) { $0 << 8 | UInt32($1) }
  }
}

/// CRC-32C, with Castagnoli's polynomial (RFC 3720, section 12.1).
enum CRC32C {
  private static let table: [UInt32] = (0..<256).map { byte in
    var remainder = UInt32(byte)
    for _ in 0..<8 {
      let isOdd = remainder & 1 == 1
      remainder >>= 1
      if isOdd { remainder ^= 0x82F6_3B78 }
    }
    return remainder
  }

  static func checksum(_ bytes: some Sequence<UInt8>) -> UInt32 {
    var remainder = UInt32.max
    for byte in bytes {
      let index = UInt8(truncatingIfNeeded: remainder) ^ byte
      remainder = (remainder >> 8) ^ table[Int(index)]
    }
    return ~remainder
  }

  /// Returns the checksum as stored: rotated and with an offset, since a CRC of data that contains its own CRC would be
  /// degenerate.
  static func masked(_ bytes: some Sequence<UInt8>) -> UInt32 {
    let checksum = checksum(bytes)
    return (checksum >> 15 | checksum << 17) &+ 0xA282_EAD8
  }
}
