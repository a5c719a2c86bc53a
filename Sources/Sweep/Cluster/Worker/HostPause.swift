import Documents
import Files
import Foundation

/// A user's request to run no workers on this machine for a while, made by `touch -d '+4 hours' FILE`. The file's owner
/// is the user, and its modification time is the end.
package struct HostPause: CustomStringConvertible {
  /// Looks for a pause at most once per second.
  struct Monitor {
    private var nextCheck = Duration.zero
    private var pause: HostPause?

    mutating func poll(at now: Duration) -> HostPause? {
      if now >= nextCheck { (pause, nextCheck) = (HostPause.current, now + .seconds(1)) }
      return pause
    }
  }

  /// The one directory that all users can write to. `TMPDIR` may differ between them.
  private static let directory = "/tmp"

  private static let prefix = "heatsweep-pause"

  package let user: String

  /// In seconds since 1970.
  package let end: Int

  package static var current: HostPause? { latest(in: directory, at: time(nil)) }

  /// Returns the pause that ends last; `nil` if all have ended. `now` is in seconds since 1970.
  package static func latest(in directory: String, at now: Int) -> HostPause? {
    let names = (try? FileManager.default.contentsOfDirectory(atPath: directory)) ?? []
    let pauses = names.filter { $0.hasPrefix(prefix) }.compactMap { name -> HostPause? in
      // A link is not followed, since it could lead to a file of somebody else.
      var status = stat()
      guard lstat("\(directory)/\(name)", &status) == 0, status.st_mtim.tv_sec > now else { return nil }
      return HostPause(user: userName(of: status.st_uid), end: status.st_mtim.tv_sec)
    }
    return pauses.max { $0.end < $1.end }
  }

  /// The end in the time zone of this machine, such as `2027-01-04 18:30`.
  package var endText: String { localTime(end, format: "%F %R") }

  package var description: String { "paused by \(user) until \(endText)" }
}
