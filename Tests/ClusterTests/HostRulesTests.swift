import Foundation
import Launchers
import Testing

/// Rules that decide when workers run on a host.
@Suite struct HostRulesTests {
  /// Minutes since midnight.
  private func allowedMinutes(_ hours: String) throws -> [Int] {
    let host = try HostFile.parse(text: "hours: \(hours)\nhosts: [a]", name: "hosts.yaml")[0]
    let rule = try #require(host.hours)
    return (0..<1440).filter { rule.contains(minute: $0) }
  }

  @Test func `hours may extend over midnight and consist of several intervals`() throws {
    #expect(try allowedMinutes("9:00-17:30") == Array(540..<1050))
    #expect(try allowedMinutes("20:00-7:00") == Array(0..<420) + Array(1200..<1440))
    #expect(try allowedMinutes("[22:00-6:00, 12:00-13:00]") == Array(0..<360) + Array(720..<780) + Array(1320..<1440))
    // Midnight as an end, in both notations.
    #expect(try allowedMinutes("23:59-0:00") == [1439])
    #expect(try allowedMinutes("23:59-24:00") == [1439])
    #expect(try allowedMinutes("0:00-24:00").count == 1440)
  }

  @Test func `input in a terminal counts for 15 minutes`() throws {
    let terminal = open("/dev/ptmx", O_RDWR | O_NOCTTY)
    defer { close(terminal) }
    try #require(terminal >= 0)
    let now = time(nil)
    #expect(UserActivity.terminalUser(at: now) != nil)
    // All terminals of this machine were used before.
    #expect(UserActivity.terminalUser(at: now + 1000) == nil)
  }

  private static let session = "Name=alice\nType=wayland\nClass=user\nActive=yes\nIdleHint=no\n"

  @Test(arguments: [
    (session, "alice"), ("", nil), (session.replacing("IdleHint=no", with: "IdleHint=yes"), nil),
    // A text session, such as an ssh connection without a terminal, is never reported as idle.
    (session.replacing("wayland", with: "tty"), nil), (session.replacing("Class=user", with: "Class=greeter"), nil),
    (session.replacing("Active=yes", with: "Active=no"), nil),
    (session.replacing("wayland", with: "tty") + "\n" + session.replacing("alice", with: "bob"), "bob"),
  ])
  func `desktop counts as used until it is idle`(sessions: String, user: String?) {
    #expect(UserActivity.desktopUser(in: sessions) == user)
  }
}
