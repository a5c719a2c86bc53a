import Cluster
import Files
import Foundation
import Launchers
import Logging
import Terminal

/// The file of an output directory with the options with which its study was last run.
///
/// The file is untrusted, since the directory may have been copied from someone else. Options that can run commands are
/// only used if a record in the user's home, named by the file's digest, proves that this user has stored them for this
/// study and directory.
struct StoredLaunch: Codable {
  /// The proof, in the user's home, that this user has stored the options.
  private struct TrustRecord: Codable {
    let studyDigest: String

    /// The digest of an edit of the study that the user has begun to apply; `nil` if there is none.
    var editedStudyDigest: String?

    /// The inode of the directory, which tells a move within its file system from a copy.
    let inode: UInt64
  }

  /// The path of the directory when the options were stored.
  private let path: String

  let settings: LaunchSettings
  let hostFileText: String?

  private static var recordFolder: URL { UserDirectory.state.appending(path: "launches") }

  /// Returns `nil` if the directory has no such file. Throws `HeatsweepError` if it is damaged.
  static func read(in directory: URL) throws -> StoredLaunch? {
    try JSONDecoder().decodeIfPresent(
      Self.self, at: file(in: directory), fix: "remove it, and give the launch options again")
  }

  /// Replaces the stored options and their trust record, and logs a change of the backend.
  /// The directory must be locked, and contain the study.
  static func write(_ launch: LaunchConfiguration, to directory: URL) throws {
    let previous = try? read(in: directory)
    let new = Self(path: canonicalPath(of: directory), settings: launch.settings, hostFileText: launch.hostFile?.text)
    if !new.settings.options.allSatisfy(\.isSafeInUntrustedFile) { try new.writeRecord(for: directory) }
    try DurableFile.write(JSONEncoder.pretty.encode(new), to: file(in: directory).path)
    guard let previous else { return }
    // The old record is revoked, so that options that the user has removed cannot be restored. If the directory is a
    // copy, that record belongs to the original, and stays.
    let oldRecord = try previous.recordFile()
    if previous.record(for: directory) != nil, try oldRecord != new.recordFile() { unlink(oldRecord.path) }
    if previous.settings.backend != .local, previous.settings.backend != new.settings.backend {
      let options = previous.settings.filter(\.name.isBackendSpecific).text
      Logger.console.notice("the previous run used \(options); this one replaces it")
    }
  }

  /// Returns the stored options that stay in effect with a new command line. Those that can run commands are kept
  /// only if this user has stored them.
  /// - Throws: `HeatsweepError` if there are untrusted options, and the command line does not say where to train.
  func trustedSettings(
    in directory: URL, overriddenBy new: LaunchSettings, removing removed: [LaunchSettings.Name]
  ) throws -> LaunchSettings {
    let kept = settings.inherited(by: new, removing: removed)
    let unsafeOptions = kept.filter { !$0.isSafeInUntrustedFile }
    if try unsafeOptions.options.isEmpty || isTrusted(in: directory) { return kept }
    let problem = """
      \(directory.relativePath): was launched with \(describe(unsafeOptions)), but your home directory has no record \
      that you stored these options for this directory and study
      """
    // `--local` removes the options of all backends.
    let choosesBackend = new.backend != .local || LaunchSettings.Name.backendOptions.allSatisfy(removed.contains)
    guard choosesBackend else {
      throw HeatsweepError(
        "\(problem); check them, and pass the ones you want on the command line, with --local to train on this machine")
    }
    Logger.console.notice("\(problem); they are not used")
    return kept.filter(\.isSafeInUntrustedFile)
  }

  /// Returns whether this user has stored the options, in this directory and for the study that it contains.
  func isTrusted(in directory: URL) throws -> Bool {
    guard let record = record(for: directory) else { return false }
    return try [record.studyDigest, record.editedStudyDigest].contains(Self.studyDigest(in: directory))
  }

  /// Keeps trusted options trusted while the user's edit replaces the stored study, wherever that run may fail.
  /// The directory must be locked.
  static func extendTrust(to edited: Sweep, in directory: URL) throws {
    guard let stored = try? read(in: directory), (try? stored.isTrusted(in: directory)) == true else { return }
    try stored.writeRecord(for: directory, edited: edited)
  }

  /// Returns options as text, with the names of the hosts, so that the user can judge them.
  private func describe(_ options: LaunchSettings) -> String {
    guard options.contains(.hosts), let hostFileText, let hosts = try? HostFile.parse(text: hostFileText, name: "")
    else { return options.text }
    return "\(options.text) (hosts: \(hosts.map(\.address).joined(separator: ", ")))"
  }

  private func writeRecord(for directory: URL, edited: Sweep? = nil) throws {
    var record = TrustRecord(studyDigest: try Self.studyDigest(in: directory), inode: directory.inode)
    record.editedStudyDigest = edited.map { Self.digest(fingerprint: $0.fingerprint, resolvedStudy: $0.resolvedStudy) }
    do {
      try Self.recordFolder.makeDirectory()
      try SecretFile.write(String(decoding: JSONEncoder.stable.encode(record), as: UTF8.self), to: recordFile().path)
    } catch {
      // A study must also run without a home directory.
      Logger.console.warning("\(error); to resume the study, you will have to give its options again")
    }
  }

  /// Returns `nil` unless the user has stored these options in this directory.
  private func record(for directory: URL) -> TrustRecord? {
    guard let text = try? SecretFile.read(recordFile().path),
      let record = try? JSONDecoder().decode(TrustRecord.self, from: Data(text.utf8)),
      path == Self.canonicalPath(of: directory) || record.inode == directory.inode
    else { return nil }
    return record
  }

  private func recordFile() throws -> URL {
    Self.recordFolder.appending(path: sha256(try JSONEncoder.stable.encode(self)))
  }

  static func file(in directory: URL) -> URL {
    OutputEntry.launchOptions.url(in: directory)
  }

  private static func canonicalPath(of directory: URL) -> String {
    directory.absoluteURL.resolvingSymlinksInPath().path
  }

  /// Returns the digest that ties trust to the study, since a modified one could send other files to the hosts.
  private static func studyDigest(in directory: URL) throws -> String {
    let header = try StoreHeader(directory: directory)
    return digest(fingerprint: header.fingerprint, resolvedStudy: header.resolvedStudy)
  }

  private static func digest(fingerprint: String, resolvedStudy: Data) -> String {
    sha256(Data(fingerprint.utf8) + resolvedStudy)
  }
}
