import Foundation

/// Reads a log as it grows. The file is reopened for each read, since a download may replace it with a longer copy.
struct LogReader {
  private let path: String
  private var offset: UInt64 = 0

  init(path: String) {
    self.path = path
  }

  /// Returns the bytes since the last call; `nil` if the file cannot be opened.
  mutating func newBytes() -> Data? {
    guard let file = FileHandle(forReadingAtPath: path), (try? file.seek(toOffset: offset)) != nil else { return nil }
    let bytes = (try? file.readToEnd()) ?? Data()
    offset += UInt64(bytes.count)
    return bytes
  }
}
