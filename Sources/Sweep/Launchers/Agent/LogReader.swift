import Foundation

/// Reads a log as it grows. The file is reopened for each read, since fetching results from Kubernetes replaces it.
package struct LogReader {
  package let path: String
  private var offset: UInt64

  package init(path: String, offset: UInt64 = 0) {
    self.path = path
    self.offset = offset
  }

  /// Returns the bytes since the last call, or empty data if the read fails; `nil` if the file is inaccessible.
  package mutating func readNewBytes(maxCount: Int = .max) -> Data? {
    guard let file = FileHandle(forReadingAtPath: path), (try? file.seek(toOffset: offset)) != nil else { return nil }
    let bytes = (try? file.read(upToCount: maxCount)) ?? Data()
    offset += UInt64(bytes.count)
    return bytes
  }

  mutating func rewindIfTruncated() {
    if let size = try? FileHandle(forReadingAtPath: path)?.seekToEnd(), size < offset { offset = 0 }
  }
}
