import Foundation

/// Writes NumPy files in C order.
package enum NumPyWriter {
  package static func npy(shape: [Int], floats: [Float]) -> Data {
    precondition(Limits.product(shape) == floats.count, "expected values for the shape \(shape), found \(floats.count)")
    return npy(shape: shape, type: "<f4", floats.withUnsafeBytes { Data($0) })
  }

  /// - Parameter type: NumPy's description of the elements, which are little-endian.
  package static func npy(shape: [Int], type: String, _ elements: Data) -> Data {
    let sizes = shape.count == 1 ? "\(shape[0])," : shape.map(String.init).joined(separator: ", ")
    let header = "{'descr': '\(type)', 'fortran_order': False, 'shape': (\(sizes)), }"
    // A file of format 1.0 begins with 8 magic bytes, the header's length, and the header. Elements begin at a multiple
    // of 64.
    let unpaddedSize = 10 + header.utf8.count + 1
    let padding = String(repeating: " ", count: (64 - unpaddedSize % 64) % 64)
    let text = Array((header + padding + "\n").utf8)
    let start: [UInt8] = [0x93] + Array("NUMPY".utf8) + [1, 0, UInt8(text.count & 0xFF), UInt8(text.count >> 8)]
    return Data(start + text) + elements
  }
}
