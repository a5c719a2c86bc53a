import Foundation

/// Reads a log file in chunks while it grows.
struct LogFollower {
  let path: String
  var offset: UInt64

  /// The next chunk, or `nil` if there is nothing new. Starts over if the file was truncated.
  mutating func next() -> Data? {
    guard let file = FileHandle(forReadingAtPath: path), let size = try? file.seekToEnd(), size != offset else {
      return nil
    }
    if size < offset { offset = 0 }
    // A chunk of this size, encoded as Base64, fits into `AgentReport.maxLineLength`.
    guard (try? file.seek(toOffset: offset)) != nil, let bytes = try? file.read(upToCount: 65_536) else { return nil }
    offset += UInt64(bytes.count)
    return bytes
  }
}
