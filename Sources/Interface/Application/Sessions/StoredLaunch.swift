import Cluster
import Files
import Foundation
import Logging
import StudyRuns
import Terminal

/// The file of an output directory that says how its study was last launched.
///
/// Anybody may have written it. A record in the user's home says that they have: its name is the digest of the file,
/// and it identifies the study and the directory for which they did.
struct StoredLaunch: Codable {
  private struct Record: Codable {
    let studyDigest: String

    /// The inode of the directory, which stays the same if it is moved within its file system, and differs in a copy.
    let inode: UInt64
  }

  /// The path that the directory had.
  private let path: String

  let settings: LaunchSettings

  /// The contents of the host file; `nil` without one.
  let hostFileText: String?

  private static var recordFolder: URL { UserDirectory.state.appending(path: "launches") }

  static func exists(in directory: URL) -> Bool {
    FileManager.default.fileExists(atPath: file(in: directory).path)
  }

  /// Returns `nil` if the directory has no such file. Throws `HeatsweepError` if it is damaged.
  static func read(in directory: URL) throws -> StoredLaunch? {
    try JSONDecoder().decodeIfPresent(
      Self.self, at: file(in: directory), fix: "remove it, and give the options of the launch again")
  }

  /// Replaces the stored launch and its record. The directory must be locked, and contain the study.
  static func write(_ settings: LaunchSettings, hostFileText: String?, to directory: URL) throws {
    let former = try? read(in: directory)
    let launch = StoredLaunch(path: canonicalPath(of: directory), settings: settings, hostFileText: hostFileText)
    let record = try launch.recordFile()
    if !settings.options.allSatisfy(\.isHarmless) {
      let content = Record(studyDigest: try studyDigest(in: directory), inode: inode(of: directory))
      do {
        try recordFolder.makeDirectory(mode: 0o700)
        try SecretFile.write(String(decoding: JSONEncoder.stable.encode(content), as: UTF8.self), to: record.path)
      } catch {
        // A study runs without a home directory, too.
        Logger.console.warning("\(error); to resume the study, you will have to give its options again")
      }
    }
    try DurableFile.write(JSONEncoder.pretty.encode(launch), to: file(in: directory).path)
    guard let former else { return }
    // Otherwise, options that the user has removed could be put back. The record of a copy's original stays.
    if former.record(for: directory) != nil, try former.recordFile() != record { unlink(try former.recordFile().path) }
    if let launcher = former.settings.launcher, launcher != settings.launcher {
      let options = former.settings.filter { $0.name.launchers != nil }.text
      Logger.console.notice("the last launch had \(options); this one replaces it")
    }
  }

  /// Whether the user has stored these options, in this directory and for the study that it contains.
  func isOwn(in directory: URL) throws -> Bool {
    guard let record = record(for: directory) else { return false }
    return try record.studyDigest == Self.studyDigest(in: directory)
  }

  /// Returns `nil` unless the user has stored these options in this directory.
  private func record(for directory: URL) -> Record? {
    guard let text = try? SecretFile.read(recordFile().path),
      let record = try? JSONDecoder().decode(Record.self, from: Data(text.utf8)),
      path == Self.canonicalPath(of: directory) || record.inode == Self.inode(of: directory)
    else { return nil }
    return record
  }

  private func recordFile() throws -> URL {
    Self.recordFolder.appending(path: sha256(try JSONEncoder.stable.encode(self)))
  }

  private static func file(in directory: URL) -> URL {
    directory.appending(path: StudyDirectory.launchFileName)
  }

  private static func canonicalPath(of directory: URL) -> String {
    directory.absoluteURL.resolvingSymlinksInPath().path
  }

  private static func inode(of directory: URL) -> UInt64 {
    var status = stat()
    stat(directory.path, &status)
    return UInt64(status.st_ino)
  }

  /// The study decides which of the user's images the hosts get.
  private static func studyDigest(in directory: URL) throws -> String {
    let header = try StoreHeader(directory: directory)
    return sha256(Data(header.fingerprint.utf8) + header.resolvedStudy)
  }
}
