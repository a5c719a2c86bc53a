import Files
import Foundation
import Processes

/// Detects whether this machine is in use: by input in a terminal during the last 15 minutes, or by a desktop session
/// that is neither idle nor locked.
package struct UserActivity {
  private static let terminalTimeoutSeconds = 15 * 60
  private static let checkInterval = Duration.seconds(10)

  private var nextCheck: Duration = .zero

  /// The active user according to the latest check.
  private var cachedUser: String?

  /// The process that lists the sessions, until it has exited.
  private var sessionQuery: PipedProcess?

  /// Returns `.inUse` or `.available`; `nil` while a check is in progress. It never blocks, and starts at most one
  /// check per `checkInterval`. `now` is a monotonic time.
  mutating func poll(at now: Duration) -> HostAvailability? {
    if now >= nextCheck {
      nextCheck = now + Self.checkInterval
      cachedUser = Self.terminalUser(at: time(nil))
      sessionQuery = cachedUser == nil ? Self.startSessionQuery() : nil
    }
    if let query = sessionQuery {
      _ = query.read()
      guard query.exitStatus != nil else { return nil }
      cachedUser = Self.desktopUser(in: query.outputText)
      sessionQuery = nil
    }
    return cachedUser.map(HostAvailability.inUse) ?? .available
  }

  /// Returns the owner of a terminal with recent input. `now` is in seconds since 1970.
  package static func terminalUser(at now: Int) -> String? {
    let consoles = ((try? FileManager.default.contentsOfDirectory(atPath: "/dev")) ?? [])
      .filter { $0.wholeMatch(of: /tty\d+/) != nil }
    let terminals = ((try? FileManager.default.contentsOfDirectory(atPath: "/dev/pts")) ?? [])
      .filter { $0 != "ptmx" }.map { "pts/\($0)" }
    for name in consoles + terminals {
      guard let status = URL(filePath: "/dev/\(name)").fileStatus else { continue }
      // The kernel sets the access time when a program reads input. Consoles exist even if they were never used.
      let lastInput = status.st_atim.tv_sec
      let wasUsed = name.hasPrefix("pts/") || lastInput > status.st_ctim.tv_sec
      guard wasUsed, now - lastInput < terminalTimeoutSeconds else { continue }
      return userName(of: status.st_uid)
    }
    return nil
  }

  /// Starts a process that prints the properties of all sessions of systemd-logind, or nothing if that is not running.
  private static func startSessionQuery() -> PipedProcess? {
    let script = """
      loginctl list-sessions --no-legend | while read -r id rest; do
      loginctl show-session "$id" -p Name -p Type -p Class -p Active -p IdleHint -p LockedHint; echo; done
      """
    return try? PipedProcess(["timeout", "5", "/bin/sh", "-c", script])
  }

  /// Returns the user of a desktop session that is in the foreground, and neither idle nor locked. KDE reports only
  /// the lock. light-locker reports neither, but puts a login screen in the foreground.
  /// - Parameter sessions: a line `NAME=VALUE` per property, and an empty line after each session.
  package static func desktopUser(in sessions: String) -> String? {
    for session in sessions.components(separatedBy: "\n\n") {
      let lines = session.split(separator: "\n")
      let isDesktop = ["Type=x11", "Type=wayland"].contains(where: lines.contains)
      // Login screens have the class `greeter`.
      let isLoggedIn = lines.contains { $0.hasPrefix("Class=user") }
      let isIdle = ["IdleHint=yes", "LockedHint=yes"].contains(where: lines.contains)
      guard isDesktop, isLoggedIn, lines.contains("Active=yes"), !isIdle else { continue }
      return lines.first { $0.hasPrefix("Name=") }.map { String($0.dropFirst("Name=".count)) }
    }
    return nil
  }
}
