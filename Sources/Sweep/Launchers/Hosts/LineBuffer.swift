import Files
import Foundation

/// Splits a stream of bytes into lines of limited length.
package struct LineBuffer {
  /// The bytes after the last line that was returned. As a slice, it drops a line without copying the rest.
  private var unread: ArraySlice<UInt8> = []

  private let maxLineLength: Int

  package init(maxLineLength: Int) {
    self.maxLineLength = maxLineLength
  }

  /// Throws `HeatsweepError` if the buffer exceeds `maxLineLength` without a complete line. The bytes stay in it.
  package mutating func append(_ bytes: some Sequence<UInt8>) throws {
    unread.append(contentsOf: bytes)
    guard unread.count <= maxLineLength || unread.contains(UInt8(ascii: "\n")) else { throw lineTooLong }
  }

  /// Removes the next line, and returns it without its newline; `nil` until the newline has arrived.
  /// - Throws: `HeatsweepError` if the line is too long. It is removed nevertheless.
  package mutating func next() throws -> Data? {
    guard let end = unread.firstIndex(of: UInt8(ascii: "\n")) else { return nil }
    let line = unread[..<end]
    unread = unread[(end + 1)...]
    guard line.count <= maxLineLength else { throw lineTooLong }
    return Data(line)
  }

  private var lineTooLong: HeatsweepError {
    HeatsweepError("expected lines of at most \(maxLineLength) bytes, found a longer line")
  }
}
