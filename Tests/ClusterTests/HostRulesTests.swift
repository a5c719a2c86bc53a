import Cluster
import Foundation
import Launchers
import Testing

/// Rules that decide when workers run on a host.
@Suite struct HostRulesTests {
  /// Minutes since the start of Monday.
  private func allowedMinutes(_ hours: String, days: Int = 1) throws -> [Int] {
    let host = try HostFile.parse(text: "hours: \(hours)\nhosts: [a]", name: "hosts.yaml")[0]
    let rule = try #require(host.hours)
    return (0..<1440 * days).filter { rule.contains(minute: $0) }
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

  @Test func `hours may name the days on which they begin`() throws {
    #expect(try allowedMinutes("Sat-Sun", days: 7) == Array(7200..<10_080))
    #expect(try allowedMinutes("tuesday 12:00-13:00", days: 7) == Array(2160..<2220))
    #expect(
      try allowedMinutes("Sun-Mon 23:00-1:00", days: 7) == [0..<60, 1380..<1500, 10_020..<10_080].flatMap(\.self))
    let host = try HostFile.parse(text: "hours: [Mon-Fri 20:00-7:00, Sat]\nhosts: [a]", name: "hosts.yaml")[0]
    #expect(host.hours?.description == "Mon-Fri 20:00-7:00, Sat 0:00-24:00")
    for text in ["Sa", "weekends", "Sat,Sun", "Mon-Fry 9:00-10:00"] {
      #expect(throws: (any Error).self, "\(text)") { try allowedMinutes(text) }
    }
  }

  @Test func `pause lasts until the latest time of its files`() throws {
    let directory = FileManager.default.temporaryDirectory.appending(path: UUID().uuidString)
    try FileManager.default.createDirectory(at: directory, withIntermediateDirectories: true)
    defer { try? FileManager.default.removeItem(at: directory) }
    let now = time(nil)
    for (name, seconds) in [("heatsweep-pause-a", 1000), ("heatsweep-pause-b", 2000), ("other", 3000)] {
      let path = directory.appending(path: name).path
      try Data().write(to: URL(filePath: path))
      let date = Date(timeIntervalSince1970: Double(now + seconds))
      try FileManager.default.setAttributes([.modificationDate: date], ofItemAtPath: path)
    }
    symlink("other", directory.appending(path: "heatsweep-pause-link").path)
    #expect(HostPause.latest(in: directory.path, at: now + 500)?.end == now + 2000)
    #expect(HostPause.latest(in: directory.path, at: now + 2000) == nil)
  }

  @Test func `lasting load of other users counts, but not a burst`() throws {
    var load = ForeignLoad()
    var seconds: [uid_t: Double] = [1: 500]

    func record(_ cores: Double, of user: uid_t, at times: Range<Int>) throws -> ForeignLoad.Usage {
      for time in times {
        seconds[user, default: 0] += cores
        load.record(seconds, at: .seconds(time))
      }
      return try #require(load.usage)
    }

    #expect(try record(0.125, of: 1, at: 0..<10).maxWorkers(threads: 8, cores: 8) == .max)
    #expect(try record(100, of: 1, at: 10..<12).maxWorkers(threads: 1, cores: 8) == .max)
    let usage = try record(3, of: 2, at: 12..<20)
    #expect(usage.user == 2 && [1, 2, 16].map { usage.maxWorkers(threads: $0, cores: 8) } == [5, 2, 0])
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
    (session + "LockedHint=no\n", "alice"), (session + "LockedHint=yes\n", nil),
    // A text session, such as an ssh connection without a terminal, is never reported as idle.
    (session.replacing("wayland", with: "tty"), nil), (session.replacing("Class=user", with: "Class=greeter"), nil),
    (session.replacing("Active=yes", with: "Active=no"), nil),
    (session.replacing("wayland", with: "tty") + "\n" + session.replacing("alice", with: "bob"), "bob"),
  ])
  func `desktop counts as used until it is idle`(sessions: String, user: String?) {
    #expect(UserActivity.desktopUser(in: sessions) == user)
  }
}
