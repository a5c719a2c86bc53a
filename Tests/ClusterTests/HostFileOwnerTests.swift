import CExtendedAttributes
import Cluster
import Documents
import Files
import Foundation
import Launchers
import TestKit
import Testing

/// A host file that changes after the user has named it.
@Suite final class HostFileOwnerTests {
  private static let original = "hosts: [lab1]"
  private static let changed = "hosts: [lab1, lab2]"
  private static let nobody: uid_t = 65_534

  private let folder = FileManager.default.temporaryDirectory.appending(path: "host-file-\(UUID().uuidString)")
  private var path: String { folder.appending(path: "hosts.yaml").path }

  init() throws {
    try FileManager.default.createDirectory(at: folder, withIntermediateDirectories: true)
  }

  deinit {
    try? FileManager.default.removeItem(at: folder)
  }

  /// Replaces the file, as anybody can who may write to its folder.
  private func write(_ text: String, mode: mode_t, owner: uid_t = geteuid(), group: gid_t = getegid()) throws {
    try Data(text.utf8).write(to: URL(filePath: path), options: .atomic)
    try #require(chown(path, owner, group) == 0 && chmod(path, mode) == 0)
  }

  /// A change counts at the second check.
  private func refresh(_ file: inout HostFile) throws {
    _ = try file.reloadIfChanged()
    _ = try file.reloadIfChanged()
  }

  /// Expects that neither a running nor a resumed study takes over the file's new host.
  private func expectRefusal(by file: inout HostFile, since reason: String) throws {
    let error = #expect(throws: DocumentError.self) { try refresh(&file) }
    #expect(error?.description.hasPrefix("\(path): has changed, but \(reason); check it") == true)
    #expect(throws: DocumentError.self) { try file.reload() }
    #expect(file.hosts.map(\.name) == ["lab1"])
    var warnings: [String] = []
    let resumed = try HostFile(path: path, previousText: Self.original) { warnings.append($0) }
    #expect(resumed.hosts == file.hosts)
    #expect(warnings.count == 1 && warnings[0].contains(reason))
  }

  @Test func `change that anybody can have made counts only once the file is protected`() throws {
    try write(Self.original, mode: 0o666)
    var file = try HostFile(path: path)
    try write(Self.changed, mode: 0o666)
    try expectRefusal(by: &file, since: "can be written by all users")
    // The time of a change has the resolution of the kernel's tick.
    try eventually("the change counts") {
      chmod(path, 0o644)
      try refresh(&file)
      return file.hosts.count == 2
    }
  }

  @Test func `hosts of a launch are not contacted if anybody can have written their file`() throws {
    let launch = OutputEntry.activeHosts.url(in: folder)
    try Data(Self.changed.utf8).write(to: launch)
    try #require(chmod(launch.path, 0o666) == 0)
    let error = #expect(throws: DocumentError.self) { try HostCleanup.stopWorkers(in: folder) }
    #expect(error?.description.contains("can be written by all users") == true)
    // A copy of another person's directory has the right owner and mode.
    try #require(chmod(launch.path, 0o644) == 0)
    let copied = #expect(throws: HeatsweepError.self) { try HostCleanup.stopWorkers(in: folder) }
    #expect(copied?.description.contains("no record that you started workers on these hosts") == true)
  }

  /// The permissions show such a list as the right of the file's group to write, which is private here.
  @Test(.enabled(if: geteuid() == 0, "only the group of root is known to be private"))
  func `access control list that lets another user write does not change the hosts`() throws {
    try write(Self.original, mode: 0o644)
    var file = try HostFile(path: path)
    try write(Self.changed, mode: 0o644)
    // The format of Linux: a version, and entries of a kind with its permissions in the upper half, and an ID.
    let entries: [[UInt32]] = [
      [0x6_0001, .max], [0x6_0002, Self.nobody], [0x4_0004, .max], [0x6_0010, .max], [0x4_0020, .max],
    ]
    let list = [2] + entries.joined()
    guard setxattr(path, "system.posix_acl_access", list, 4 * list.count, 0) == 0 else {
      // On a file system without such lists, there is nothing to refuse.
      #expect(errno == EOPNOTSUPP)
      return
    }
    try expectRefusal(by: &file, since: "can be written by its group")
  }

  @Test func `unchanged contents count even if others may write them`() throws {
    try write(Self.original, mode: 0o666)
    var file = try HostFile(path: path, previousText: Self.original) { Issue.record("\($0)") }
    try write(Self.original, mode: 0o666)
    try refresh(&file)
    #expect(file.hosts.count == 1)
  }

  @Test(.enabled(if: geteuid() == 0, "only root can give files away"))
  func `file of another user or of a shared group does not change the hosts`() throws {
    try write(Self.original, mode: 0o644, owner: Self.nobody)
    var file = try HostFile(path: path)
    try write(Self.changed, mode: 0o644, owner: Self.nobody)
    try expectRefusal(by: &file, since: "belongs to another user")
    try write(Self.changed + " ", mode: 0o664, group: Self.nobody)
    try expectRefusal(by: &file, since: "can be written by its group")
    // The group `root` is private.
    try write(Self.changed + "  ", mode: 0o664, group: 0)
    try refresh(&file)
    #expect(file.hosts.count == 2)
  }
}
