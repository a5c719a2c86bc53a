import Foundation

/// An array of bytes in MNIST's file format, with one to four axes, optionally compressed by gzip.
package struct IDXArray: Sendable {
  package let shape: [Int]
  package let bytes: Data

  package init(contentsOf url: URL) throws(ImageFileError) {
    let file = try FileBytes(contentsOf: url)
    guard file.hasBytes([0x1F, 0x8B]) else {
      shape = try Self.shape(file)
      let start = 4 + 4 * shape.count
      guard file.count == start + shape.reduce(1, *) else {
        throw file.failure("expected \(shape.reduce(1, *)) bytes after its header, found \(file.count - start)")
      }
      bytes = try file.slice(start, count: file.count - start).data
      return
    }
    let inflater = try Inflater(file, isGzip: true)
    var header = try inflater.read(4)
    // The fourth byte is the number of axes. `& 7` limits the bytes that are read until `shape` checks it.
    let axisCount = Int(header[header.startIndex + 3] & 7)
    header.append(try inflater.read(4 * axisCount))
    shape = try Self.shape(FileBytes(header, file: file.file))
    bytes = try inflater.read(shape.reduce(1, *))
    try inflater.finish()
  }

  private static func shape(_ file: FileBytes) throws(ImageFileError) -> [Int] {
    // The file begins with two zeros, the type 8 for bytes, and the number of axes.
    guard file.hasBytes([0, 0, 8]), file.count > 3, (1...4).contains(file.data[file.data.startIndex + 3]) else {
      throw file.failure("expected an IDX file of bytes, such as train-images-idx3-ubyte of MNIST")
    }
    let shape = try (0..<Int(file.data[file.data.startIndex + 3])).map { (axis) throws(ImageFileError) in
      Int(try file.integer(UInt32.self, at: 4 + 4 * axis, isBigEndian: true))
    }
    guard shape.reduce(1.0, { $0 * Double($1) }) <= Double(Limits.inflatedBytes) else {
      throw file.failure("claims to contain \(shape.map(String.init).joined(separator: " x ")) bytes")
    }
    return shape
  }
}
