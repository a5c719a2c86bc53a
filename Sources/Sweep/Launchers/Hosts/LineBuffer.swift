import Files
import Foundation

/// Splits a stream of bytes into lines.
package struct LineBuffer {
  private var bytes = Data()
  private let limit: Int

  package init(limit: Int) {
    self.limit = limit
  }

  /// Reads the available data from a file. Returns `false` at the end of the file or after an error.
  mutating func fill(from descriptor: Int32) throws -> Bool {
    var chunk = [UInt8](repeating: 0, count: 65_536)
    let count = read(descriptor, &chunk, chunk.count)
    if count < 0 { return errno == EINTR || errno == EAGAIN }
    try append(chunk[..<count])
    return count > 0
  }

  package mutating func append(_ newBytes: some Sequence<UInt8>) throws {
    bytes.append(contentsOf: newBytes)
    guard bytes.count <= limit || bytes.contains(UInt8(ascii: "\n")) else { throw lineTooLong }
  }

  package mutating func next() throws -> Data? {
    guard let end = bytes.firstIndex(of: UInt8(ascii: "\n")) else { return nil }
    defer { bytes = Data(bytes[(end + 1)...]) }
    guard end <= limit else { throw lineTooLong }
    return Data(bytes[..<end])
  }

  private var lineTooLong: HeatsweepError {
    HeatsweepError("expected lines of at most \(limit) bytes, found a longer line")
  }
}
