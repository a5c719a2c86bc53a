import Foundation
import Processes

/// A problem with a file, in one line: `FILE: REASON`.
package struct ImageFileError: Error, CustomStringConvertible, Equatable, Sendable {
  package enum Cause: Sendable {
    /// The file does not exist, or is a link to a file that does not.
    case missing

    /// The file is damaged, or may not be read.
    case damaged

    /// The file may be intact, but is of a kind that cannot be read.
    case unsupported

    /// The program that decodes the file cannot run, which says nothing about the file.
    case decoder
  }

  /// The file's path; for an array in an archive, `PATH: NAME`.
  package let file: String

  package let reason: String

  package let cause: Cause

  package init(file: String, reason: String, cause: Cause = .damaged) {
    self.cause = cause
    self.file = file
    self.reason = reason
  }

  package var description: String { "\(file): \(reason)".inOneLine }
}

extension String {
  /// Creates a string from a C array of characters, up to the first zero.
  init<Characters>(cArray characters: Characters) {
    self = withUnsafeBytes(of: characters) { String(decoding: $0.prefix { $0 != 0 }, as: UTF8.self) }
  }

  /// The text with line breaks and other control characters replaced, as names in files can contain them.
  var inOneLine: String {
    let replaced: [Unicode.GeneralCategory] = [.control, .lineSeparator, .paragraphSeparator]
    return String(
      UnicodeScalarView(unicodeScalars.map { replaced.contains($0.properties.generalCategory) ? "\u{FFFD}" : $0 }))
  }

  /// The text for errors: quoted, on one line and truncated.
  var quoted: String {
    let prefix = unicodeScalars.prefix(60)
    let ellipsis = prefix.endIndex < unicodeScalars.endIndex ? "..." : ""
    return "'\(String(prefix).inOneLine)\(ellipsis)'"
  }
}

/// The bytes of a file, or of a part of it, with its name for errors.
package struct FileBytes: Sendable {
  let data: Data
  let file: String

  package init(_ data: Data, file: String) {
    self.data = data
    self.file = file
  }

  /// Maps a file into memory: only the parts that are read take memory. The file must not shrink meanwhile.
  package init(contentsOf url: URL) throws(ImageFileError) {
    let path = url.path

    func failure(_ reason: String) -> ImageFileError {
      ImageFileError(file: path, reason: reason)
    }

    var status = stat()
    guard stat(path, &status) == 0 else {
      let code = errno
      var reason = "cannot be opened: \(String(cString: strerror(code)))"
      guard code == ENOENT || code == ENOTDIR else { throw failure(reason) }
      if let target = try? FileManager.default.destinationOfSymbolicLink(atPath: path) {
        reason = "the link `\(url.lastPathComponent)` leads to `\(target)`, which does not exist"
      }
      throw ImageFileError(file: path, reason: reason, cause: .missing)
    }
    // Pipes and devices may have no end.
    let fileType = status.st_mode & S_IFMT
    guard fileType == S_IFREG else {
      throw failure("expected a file, found \(fileType == S_IFDIR ? "a directory" : "something else")")
    }
    guard access(path, R_OK) == 0 else { throw failure("cannot be read: \(String(cString: strerror(errno)))") }
    do {
      // On Linux, Foundation considers no file safe to map: `mappedIfSafe` would read all of it.
      self.init(try Data(contentsOf: URL(fileURLWithPath: path), options: .alwaysMapped), file: path)
    } catch {
      let isLarge = status.st_size > Limits.inflatedBytes
      let reason =
        isLarge ? "its \(status.st_size) bytes do not fit into memory; reduce it" : error.localizedDescription
      throw failure("cannot be read: \(reason)")
    }
    guard !data.isEmpty else { throw failure("the file is empty") }
  }

  var count: Int { data.count }

  func failure(_ reason: String) -> ImageFileError {
    ImageFileError(file: file, reason: reason)
  }

  /// The error for a file that may be intact, but is of a kind that cannot be read.
  func unsupported(_ reason: String) -> ImageFileError {
    ImageFileError(file: file, reason: reason, cause: .unsupported)
  }

  /// Shares the memory of the whole; `file` replaces its name in errors.
  func slice(_ start: Int, count: Int, file: String? = nil) throws(ImageFileError) -> FileBytes {
    try check(start, count)
    let first = data.startIndex + start
    return FileBytes(data[first..<first + count], file: file ?? self.file)
  }

  func integer<Stored: FixedWidthInteger & BitwiseCopyable>(
    _ type: Stored.Type, at start: Int, isBigEndian: Bool = false
  ) throws(ImageFileError) -> Stored {
    try check(start, MemoryLayout<Stored>.size)
    // Any bits are a valid integer; the span checks the bounds.
    let stored = data.bytes.unsafeLoadUnaligned(fromByteOffset: start, as: Stored.self)
    return isBigEndian ? Stored(bigEndian: stored) : Stored(littleEndian: stored)
  }

  func hasBytes(_ prefix: [UInt8], at start: Int = 0) -> Bool {
    start >= 0 && start <= count && data.dropFirst(start).starts(with: prefix)
  }

  private func check(_ start: Int, _ length: Int) throws(ImageFileError) {
    guard start >= 0, length >= 0, start <= count, length <= count - start else {
      throw failure("the file ends too early: it has \(count) bytes")
    }
  }

  /// A 64-bit size, checked to fit in an `Int`.
  func size(at start: Int) throws(ImageFileError) -> Int {
    let size = try integer(UInt64.self, at: start)
    // The limit is half of the maximum, so that the sum of two sizes does not overflow.
    guard size <= UInt64(Int.max / 2) else { throw failure("expected a size, found \(size)") }
    return Int(size)
  }
}

/// Limits on the sizes that a file states, checked before memory is allocated.
enum Limits {
  /// The maximum number of elements that are read at once: of an image, a volume, or (a part of) an array.
  static let elements = InputLimit.imageValues.value

  /// The maximum number of strings in an array. They take more memory than numbers.
  static let strings = 1 << 24

  static let inflatedBytes = InputLimit.arrayBytes.value

  /// The maximum compression ratio of Deflate: 258 bytes take at least two bits.
  static let deflateRatio = 1032

  /// Returns the product of some sizes; `nil` if the product overflows.
  static func product(_ sizes: some Sequence<Int>) -> Int? {
    var product = 1
    for size in sizes {
      // Counts zeros as ones, so that the result does not depend on whether a zero comes before or after large sizes.
      let (next, overflow) = product.multipliedReportingOverflow(by: max(size, 1))
      guard !overflow else { return nil }
      product = next
    }
    return sizes.contains(0) ? 0 : product
  }
}

/// The storage format of numbers in a file.
struct NumberFormat: Equatable, Sendable {
  enum Kind: Sendable {
    case bool, uint8, int8, uint16, int16, uint32, int32, uint64, int64, float16, float32, float64
  }

  let kind: Kind
  let isBigEndian: Bool

  /// The size in bytes.
  var size: Int {
    switch kind {
    case .bool, .uint8, .int8: 1
    case .uint16, .int16, .float16: 2
    case .uint32, .int32, .float32: 4
    case .uint64, .int64, .float64: 8
    }
  }

  /// Appends numbers that are `stride` bytes apart. An intermediate type could round them twice.
  func append<Number: DecodedNumber>(
    _ count: Int, of bytes: RawSpan, at offset: Int, stride: Int, to numbers: inout [Number]
  ) {
    func appendDecoded<Stored: FixedWidthInteger & BitwiseCopyable>(_ decode: (Stored) -> Number) {
      numbers.reserveCapacity(numbers.count + count)
      for index in 0..<count {
        // Any bits are a valid integer; the span checks the bounds.
        let stored = bytes.unsafeLoadUnaligned(fromByteOffset: offset + index * stride, as: Stored.self)
        numbers.append(decode(isBigEndian ? Stored(bigEndian: stored) : Stored(littleEndian: stored)))
      }
    }

    switch kind {
    case .bool: appendDecoded { (stored: UInt8) in stored == 0 ? 0 : 1 }
    case .uint8: appendDecoded { (stored: UInt8) in Number(stored) }
    case .int8: appendDecoded { (stored: Int8) in Number(stored) }
    case .uint16: appendDecoded { (stored: UInt16) in Number(stored) }
    case .int16: appendDecoded { (stored: Int16) in Number(stored) }
    case .uint32: appendDecoded { (stored: UInt32) in Number(stored) }
    case .int32: appendDecoded { (stored: Int32) in Number(stored) }
    case .uint64: appendDecoded { (stored: UInt64) in Number(stored) }
    case .int64: appendDecoded { (stored: Int64) in Number(stored) }
    case .float16: appendDecoded { (bits: UInt16) in Number(Float16(bitPattern: bits)) }
    case .float32: appendDecoded { (bits: UInt32) in Number(Float(bitPattern: bits)) }
    case .float64: appendDecoded { (bits: UInt64) in Number(Double(bitPattern: bits)) }
    }
  }
}

/// `Float` or `Double`, whose initializers for each integer type are faster than the generic one.
protocol DecodedNumber: BinaryFloatingPoint {
  init(_ value: UInt8)

  init(_ value: Int8)

  init(_ value: UInt16)

  init(_ value: Int16)

  init(_ value: UInt32)

  init(_ value: Int32)

  init(_ value: UInt64)

  init(_ value: Int64)
}

extension Float: DecodedNumber {}

extension Double: DecodedNumber {}
