import Foundation

/// The first bytes of each kind of record.
private enum ZipSignature {
  static let prefix = Array("PK".utf8)
  static let directoryEntry: [UInt8] = prefix + [1, 2]
  static let localHeader: [UInt8] = prefix + [3, 4]
  static let end: [UInt8] = prefix + [5, 6]
  static let end64: [UInt8] = prefix + [6, 6]
  static let locator64: [UInt8] = prefix + [6, 7]
}

/// The central directory of a zip file, in the 32-bit or the 64-bit format ("zip64") of PKWARE's APPNOTE 6.3.
/// libzip is not used, because it would copy uncompressed entries. Here, they stay mapped into memory.
struct ZipDirectory {
  private(set) var entries: [ZipEntry] = []

  /// The size of an entry's record in the directory, without its name, in bytes.
  private static let entrySize = 46

  private static let endSize = 22

  init(_ bytes: FileBytes) throws(ImageFileError) {
    guard bytes.hasBytes(ZipSignature.prefix) else { throw bytes.failure("expected a zip file, found other contents") }
    let end = try Self.end(of: bytes)
    let location = try Self.location(end: end, bytes)
    guard location.size <= end, location.start <= end - location.size, location.count <= location.size / Self.entrySize
    else { throw bytes.failure("the zip file's directory of \(location.count) entries does not fit before its end") }
    let directory = try bytes.slice(location.start, count: location.size)
    var position = 0
    for _ in 0..<location.count {
      entries.append(try ZipEntry(directory, at: &position, limit: location.start))
    }
    guard position == location.size else {
      throw bytes.failure("expected \(location.count) entries in the zip file's directory, found more")
    }
  }

  /// Returns the offset of the end record. It must be searched for, since a comment may follow it.
  private static func end(of bytes: FileBytes) throws(ImageFileError) -> Int {
    let last = bytes.count - endSize
    let first = max(0, last - Int(UInt16.max))
    for position in stride(from: last, through: first, by: -1) where bytes.hasBytes(ZipSignature.end, at: position) {
      if Int(try bytes.integer(UInt16.self, at: position + 20)) == last - position { return position }
    }
    throw bytes.failure("expected a complete zip file, found no end record")
  }

  private typealias Location = (start: Int, size: Int, count: Int)

  private static func location(end: Int, _ bytes: FileBytes) throws(ImageFileError) -> Location {
    let disks = [try bytes.integer(UInt16.self, at: end + 4), try bytes.integer(UInt16.self, at: end + 6)]
    let count = try bytes.integer(UInt16.self, at: end + 10)
    let size = try bytes.integer(UInt32.self, at: end + 12)
    let start = try bytes.integer(UInt32.self, at: end + 16)
    if count == .max || size == .max || start == .max { return try location64(end: end, bytes) }
    guard disks == [0, 0], try bytes.integer(UInt16.self, at: end + 8) == count else {
      throw bytes.failure("multi-part zip files are not supported")
    }
    return (Int(start), Int(size), Int(count))
  }

  /// Returns the location of the directory in the 64-bit format. It is in a separate record, whose position is in a
  /// locator before the end record.
  private static func location64(end: Int, _ bytes: FileBytes) throws(ImageFileError) -> Location {
    let locator = end - 20
    guard bytes.hasBytes(ZipSignature.locator64, at: locator) else { throw bytes.failure("missing zip64 directory") }
    let record = try bytes.size(at: locator + 8)
    guard record <= locator - 56, bytes.hasBytes(ZipSignature.end64, at: record) else {
      throw bytes.failure("missing zip64 directory")
    }
    let start = try bytes.size(at: record + 48)
    let size = try bytes.size(at: record + 40)
    let count = try bytes.size(at: record + 32)
    return (start, size, count)
  }
}

struct ZipEntry: Sendable {
  let name: String
  private let method: UInt16
  private let checksum: UInt32
  private let compressedSize: Int
  let size: Int
  private let start: Int

  /// The offset at which the entries end and the directory begins.
  private let limit: Int

  /// Advances the position to the next record.
  init(_ directory: FileBytes, at position: inout Int, limit: Int) throws(ImageFileError) {
    guard directory.hasBytes(ZipSignature.directoryEntry, at: position) else {
      throw directory.failure("the zip file's directory is damaged")
    }
    let nameLength = Int(try directory.integer(UInt16.self, at: position + 28))
    let extraLength = Int(try directory.integer(UInt16.self, at: position + 30))
    let commentLength = Int(try directory.integer(UInt16.self, at: position + 32))
    name = String(decoding: try directory.slice(position + 46, count: nameLength).data, as: UTF8.self)
    let isEncrypted = try directory.integer(UInt16.self, at: position + 8) & 1 != 0
    guard !isEncrypted else { throw directory.failure("\(name.quoted) is encrypted, which is not supported") }
    method = try directory.integer(UInt16.self, at: position + 10)
    checksum = try directory.integer(UInt32.self, at: position + 16)
    let extra = try directory.slice(position + 46 + nameLength, count: extraLength)
    var sizes = try Zip64Sizes(extra)
    // Calls `sizes.size` in the order in which the 64-bit sizes are stored.
    size = try sizes.size(try directory.integer(UInt32.self, at: position + 24))
    compressedSize = try sizes.size(try directory.integer(UInt32.self, at: position + 20))
    start = try sizes.size(try directory.integer(UInt32.self, at: position + 42))
    self.limit = limit
    position += 46 + nameLength + extraLength + commentLength
  }

  /// Returns the decompressed and verified contents of the entry. `file` is their name in error messages.
  func contents(of bytes: FileBytes, file: String) throws(ImageFileError) -> FileBytes {
    guard start <= limit, bytes.hasBytes(ZipSignature.localHeader, at: start) else {
      throw bytes.failure(
        "expected \(name.quoted) at the position given by the zip file's directory, found other bytes")
    }
    // The local header repeats the name and has extra fields of its own.
    let nameLength = Int(try bytes.integer(UInt16.self, at: start + 26))
    let extraLength = Int(try bytes.integer(UInt16.self, at: start + 28))
    let contentsStart = start + 30 + nameLength + extraLength
    let localName = String(decoding: try bytes.slice(start + 30, count: nameLength).data, as: UTF8.self)
    guard localName == name else {
      throw bytes.failure(
        "expected \(name.quoted) at the position given by the zip file's directory, found \(localName.quoted)")
    }
    guard contentsStart <= limit, compressedSize <= limit - contentsStart else {
      throw bytes.failure("\(name.quoted) claims to contain \(compressedSize) bytes, more than the file has")
    }
    let stored = try bytes.slice(contentsStart, count: compressedSize, file: file)
    let contents = try decompressed(stored)
    guard crc32Checksum(contents.data) == checksum else {
      throw contents.failure("the contents are damaged: the checksum does not match")
    }
    return contents
  }

  private func decompressed(_ stored: FileBytes) throws(ImageFileError) -> FileBytes {
    switch method {
    case 0:
      guard size == compressedSize else {
        throw stored.failure("expected \(size) stored bytes, found \(compressedSize)")
      }
      return stored
    case 8:
      guard size <= Limits.inflatedBytes else {
        throw stored.failure(
          "expected at most \(Limits.inflatedBytes) bytes of compressed contents, found \(size); numpy.savez stores "
            + "larger arrays without compression")
      }
      let inflater = try Inflater(stored, isGzip: false)
      let contents = try inflater.read(size)
      try inflater.finish()
      return FileBytes(contents, file: stored.file)
    default: throw stored.failure("unsupported compression method \(method)")
    }
  }
}

/// The sizes among an entry's extra fields that do not fit in 32 bits, in order.
private struct Zip64Sizes {
  /// The sizes that have not been read.
  private var remaining: FileBytes

  init(_ extra: FileBytes) throws(ImageFileError) {
    remaining = try extra.slice(0, count: 0)
    var position = 0
    while position + 4 <= extra.count {
      let identifier = try extra.integer(UInt16.self, at: position)
      let length = Int(try extra.integer(UInt16.self, at: position + 2))
      if identifier == 1 {
        remaining = try extra.slice(position + 4, count: length)
        return
      }
      position += 4 + length
    }
  }

  /// The next 64-bit size if the 32-bit size is the placeholder 0xFFFFFFFF.
  mutating func size(_ size32: UInt32) throws(ImageFileError) -> Int {
    guard size32 == .max else { return Int(size32) }
    guard remaining.count >= 8 else { throw remaining.failure("missing 64-bit size") }
    let size = try remaining.size(at: 0)
    remaining = try remaining.slice(8, count: remaining.count - 8)
    return size
  }
}
