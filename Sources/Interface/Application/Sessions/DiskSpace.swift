import Files
import Foundation

/// The space on the disk of a directory, which need not exist yet.
package struct DiskSpace {
  private let directory: URL

  package init(directory: URL) {
    self.directory = directory
  }

  var nearestExistingDirectory: URL {
    var url = directory.standardizedFileURL
    while !FileManager.default.fileExists(atPath: url.path), url.path != "/" {
      url.deleteLastPathComponent()
    }
    return url
  }

  /// The number of bytes that are available to this user; `nil` if it is unknown.
  var freeBytes: Double? { nearestExistingDirectory.freeBytes.map(Double.init) }

  private var usedBytes: Double {
    let paths = (try? FileManager.default.subpathsOfDirectory(atPath: directory.path)) ?? []
    return paths.reduce(0) { sum, path in
      sum + Double((try? directory.appending(path: path).resourceValues(forKeys: [.fileSizeKey]))?.fileSize ?? 0)
    }
  }

  /// Returns `freeBytes` if the directory cannot grow to `bytes`, counting the space that it uses; otherwise `nil`.
  func freeBytes(ifTooFewFor bytes: Double) -> Double? {
    // The first comparison usually avoids walking the directory.
    guard let free = freeBytes, bytes > free, bytes > free + usedBytes else { return nil }
    return free
  }

  /// Returns a warning if the output directory of a study cannot grow to `bytes`.
  package func warning(forStudyOf bytes: Double) -> String? {
    guard let free = freeBytes(ifTooFewFor: bytes) else { return nil }
    return """
      the full study needs about \(bytes.formattedBytes) of disk space, and \(nearestExistingDirectory.path) has \
      \(free.formattedBytes) free. Give `run` an --output on another disk, or lower `trials_per_arm`
      """
  }
}

extension Double {
  /// A number of bytes, such as `43 MB` or `1.5 GB`.
  var formattedBytes: String {
    self < 1e9 ? String(format: "%.0f MB", (self / 1e6).rounded(.up)) : String(format: "%.1f GB", self / 1e9)
  }
}
