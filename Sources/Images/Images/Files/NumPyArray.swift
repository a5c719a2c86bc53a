import Foundation
import Processes

/// A NumPy array: a `.npy` file or an entry of a `.npz` file. Elements are read from the file on demand.
///
/// Supported are bool, integers of 8 to 64 bits, floats of 16 to 64 bits and strings (`S` and `U`).
package struct NumPyArray: ImageFileFormat {
  package static let name = "NumPy"
  package static let fileExtensions = ["npy"]

  package var shape: [Int] { header.shape }

  /// The file's path and, for an array in an archive, its name.
  package var file: String { bytes.file }

  package var isString: Bool { header.element.numberFormat == nil }

  package var isUInt8: Bool { header.element.numberFormat?.kind == .uint8 }

  private let header: NumPyHeader
  private let bytes: FileBytes

  /// Opens a `.npy` file, which must not change while the array is in use.
  package init(contentsOf url: URL) throws(ImageFileError) {
    try self.init(FileBytes(contentsOf: url))
  }

  package init(_ bytes: FileBytes) throws(ImageFileError) {
    header = try NumPyHeader(bytes)
    self.bytes = try bytes.slice(header.start, count: bytes.count - header.start)
  }

  /// Returns the numbers of entry `index` along the first axis, in C order, rounded to `Float`; at most 2^28.
  package func numbers(at index: Int) throws(ImageFileError) -> [Float] {
    guard let entryCount = shape.first, index >= 0, index < entryCount else {
      throw bytes.failure("expected an entry \(index), found the shape \(Self.description(of: shape))")
    }
    let size = header.count / entryCount
    return try decode(index * size..<(index + 1) * size)
  }

  /// Returns all numbers of an image in C order, rounded to `Float`.
  package func imageValues() throws(ImageFileError) -> [Float] {
    guard header.count <= Limits.elements else {
      throw bytes.unsupported(
        "expected \(InputLimit.imageValues.expectation), found the shape \(Self.description(of: shape)); reduce it")
    }
    return try decode(0..<header.count)
  }

  /// Returns all numbers in C order, at most 2^28. Integers beyond 2^53 are rounded.
  package func numbers() throws(ImageFileError) -> [Double] {
    try decode(0..<header.count)
  }

  /// Returns all strings in C order, at most 2^24. Bytes (`S`) must be UTF-8. Padding zeros are removed.
  package func strings() throws(ImageFileError) -> [String] {
    guard isString else { throw bytes.failure("expected strings, found numbers") }
    guard header.count <= Limits.strings else {
      throw bytes.failure("expected at most \(Limits.strings) strings, found the shape \(Self.description(of: shape))")
    }
    var strings: [String] = []
    strings.reserveCapacity(header.count)
    try forEachRun(in: 0..<header.count) { (start, count, step) throws(ImageFileError) in
      for index in 0..<count {
        strings.append(try string(start + index * step))
      }
    }
    return strings
  }

  static func description(of shape: [Int]) -> String {
    let sizes = shape.prefix(8).map(String.init).joined(separator: ", ")
    return shape.count > 8 ? "(\(sizes), ...)" : "(\(sizes))"
  }
}

extension NumPyArray {
  /// - Parameter range: positions in C order.
  private func decode<Number: DecodedNumber>(_ range: Range<Int>) throws(ImageFileError) -> [Number] {
    guard let format = header.element.numberFormat else { throw bytes.failure("expected numbers, found strings") }
    guard range.count <= Limits.elements else {
      throw bytes.failure(
        "expected at most \(Limits.elements) elements at once, found the shape \(Self.description(of: shape))")
    }
    var numbers: [Number] = []
    numbers.reserveCapacity(range.count)
    try forEachRun(in: range) { (first, count, step) throws(ImageFileError) in
      format.append(count, of: bytes.data.bytes, at: first * format.size, stride: step * format.size, to: &numbers)
    }
    return numbers
  }

  /// Calls `body` for each run of elements that are equally spaced in the file. All numbers are in elements.
  /// - Parameter range: positions in C order: all elements, or the elements of one entry along the first axis.
  private func forEachRun(
    in range: Range<Int>, _ body: (_ first: Int, _ count: Int, _ stride: Int) throws(ImageFileError) -> Void
  ) throws(ImageFileError) {
    guard header.isFortranOrder, let rowLength = shape.dropFirst().last, !range.isEmpty else {
      try body(range.lowerBound, range.count, 1)
      return
    }
    // In Fortran order, the first axis is the fastest, and the elements of a row are farthest apart.
    let rowCount = header.count / rowLength
    for row in range.lowerBound / rowLength..<range.upperBound / rowLength {
      var first = 0
      var stride = rowCount
      var remainder = row
      for size in shape.dropLast().reversed() {
        stride /= size
        first += remainder % size * stride
        remainder /= size
      }
      try body(first, rowLength, rowCount)
    }
  }

  private func string(_ index: Int) throws(ImageFileError) -> String {
    let stored = try bytes.slice(index * header.element.size, count: header.element.size)
    var scalars = String.UnicodeScalarView()
    switch header.element {
    case .codePoints(let count, let isBigEndian):
      for position in 0..<count {
        let code = try stored.integer(UInt32.self, at: 4 * position, isBigEndian: isBigEndian)
        guard let scalar = Unicode.Scalar(code) else {
          throw bytes.failure("expected a Unicode character in string \(index), found the code \(code)")
        }
        scalars.append(scalar)
      }
    default:
      guard let text = String(validating: stored.data, as: UTF8.self) else {
        throw bytes.failure("expected UTF-8 in string \(index), found other bytes")
      }
      scalars = text.unicodeScalars
    }
    while scalars.last == "\0" {
      scalars.removeLast()
    }
    return String(scalars)
  }
}

/// The arrays of a `.npz` file, compressed or not.
package struct NumPyArchive: Sendable {
  /// The names of the arrays in file order, without `.npy`. Other entries of the archive are ignored.
  package private(set) var names: [String] = []

  private var entries: [String: ZipEntry] = [:]
  private let bytes: FileBytes

  /// Opens a `.npz` file, which must not change while the archive or its arrays are in use.
  package init(contentsOf url: URL) throws(ImageFileError) {
    try self.init(FileBytes(contentsOf: url))
  }

  package init(_ bytes: FileBytes) throws(ImageFileError) {
    self.bytes = bytes
    for entry in try ZipDirectory(bytes).entries where entry.name.hasSuffix(".npy") {
      let name = String(entry.name.dropLast(4))
      guard entries.updateValue(entry, forKey: name) == nil else {
        throw bytes.failure("duplicate array \(name.quoted)")
      }
      names.append(name)
    }
  }

  /// Verifies the array's checksum. Errors name it `FILE: NAME`. A compressed array, of at most 2 GiB, is decompressed
  /// into memory; elements of an uncompressed array are read on demand.
  package func array(_ name: String) throws(ImageFileError) -> NumPyArray {
    guard let entry = entries[name] else {
      let available = names.isEmpty ? "none" : names.prefix(20).map(\.quoted).joined(separator: ", ")
      throw bytes.failure("no array \(name.quoted); the archive contains \(available)")
    }
    return try NumPyArray(entry.contents(of: bytes, file: "\(bytes.file): \(name)"))
  }
}
