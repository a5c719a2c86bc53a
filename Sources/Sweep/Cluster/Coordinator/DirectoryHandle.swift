import Files
import Foundation

/// A study's output directory, held open to notice if it is moved.
final class DirectoryHandle {
  private let path: String
  private let descriptor: Int32

  init(_ url: URL) throws {
    path = url.path
    descriptor = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC)
    guard descriptor >= 0 else { throw FileError(path: path, action: "open", code: errno) }
  }

  deinit {
    close(descriptor)
  }

  /// The error if the path no longer leads to the directory.
  var moveError: HeatsweepError? {
    var opened = stat()
    var current = stat()
    if stat(path, &current) == 0 {
      guard fstat(descriptor, &opened) == 0, (opened.st_dev, opened.st_ino) != (current.st_dev, current.st_ino) else {
        return nil
      }
    } else if errno != ENOENT {
      // A network file system may be unavailable for a moment.
      return nil
    }
    // This link contains the current path of an open directory, with the suffix ` (deleted)` if it was removed.
    let newPath = (try? FileManager.default.destinationOfSymbolicLink(atPath: "/proc/self/fd/\(descriptor)")) ?? path
    if newPath == path || newPath.hasSuffix(" (deleted)") {
      return HeatsweepError("\(path): the output directory was replaced or removed during the study")
    }
    return HeatsweepError(
      """
      \(path): the output directory was moved to \(newPath) during the study; nothing was lost. To resume, run: \
      heatsweep run \(newPath.shellWord)
      """)
  }
}
