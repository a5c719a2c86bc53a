import Foundation
import Processes

/// A zip file whose entries are read by name, such as a workbook.
package struct ZipArchive {
  private let bytes: FileBytes
  private let entries: [ZipEntry]

  /// Returns `nil` if the file does not begin like a zip file.
  package init?(_ bytes: FileBytes) throws(ImageFileError) {
    guard bytes.hasBytes(Array("PK\u{3}\u{4}".utf8)) else { return nil }
    self.bytes = bytes
    entries = try ZipDirectory(bytes).entries
  }

  /// Returns `nil` if there is no such entry.
  package func contents(of name: String, limit: InputLimit) throws(ImageFileError) -> Data? {
    guard let entry = entries.first(where: { $0.name == name }) else { return nil }
    guard entry.size <= limit.value else { throw bytes.failure("expected \(limit.expectation), found \(entry.size)") }
    return try entry.contents(of: bytes, file: bytes.file).data
  }
}
