import Cluster
import Files
import Foundation

/// The state of a Kubernetes submission, stored in the output directory until its Kubernetes objects are deleted.
///
/// Each phase is stored before it begins, so that the next command can continue the work of one that was killed.
struct KubernetesRecord: Codable {
  enum Phase: Codable, Equatable {
    /// The study is being uploaded to the volume. No worker has started, so the volume has no new results.
    case submitting

    /// The Jobs were created, and are not known to have ended.
    case submitted

    /// The Jobs are being stopped, on request or because of `failure`. The results remain to be downloaded.
    case stopping(failure: String?)

    /// The Jobs have ended, and the results remain to be downloaded. `failure` outlives the garbage-collected Job.
    case ended(failure: String?)

    /// The directory has all results, and the objects remain to be deleted.
    case fetched

    /// Whether the volume may have results that the directory lacks.
    var mayHaveUnfetchedResults: Bool { self != .submitting && self != .fetched }
  }

  let submission: KubernetesSubmission.Reference
  private(set) var phase = Phase.submitting

  /// The error of the last attempt to complete the phase, such as a timeout of `kubectl`; `nil` if there was none.
  private(set) var problem: String?

  /// The path of the directory when it was submitted. `inode` and `host` are its inode and machine at that time.
  let path: String

  private let inode: UInt64
  private let host: String

  init(_ submission: KubernetesSubmission, in directory: URL) {
    self.submission = KubernetesSubmission.Reference(kubectl: submission.kubectl.target, name: submission.name)
    path = directory.path
    inode = directory.inode
    host = ProcessInfo.processInfo.hostName
  }

  /// Returns `nil` if the directory has no record. Throws `HeatsweepError` if it is damaged.
  static func read(in directory: URL) throws -> KubernetesRecord? {
    try OutputDirectory(directory).check([.kubernetesJobs, .kubernetesLock])
    let file = file(in: directory)
    let fix = "restore it, or remove it to continue with the local results"
    guard let record = try JSONDecoder().decodeIfPresent(Self.self, at: file, fix: fix) else { return nil }
    // A directory from someone else must not make heatsweep delete unrelated objects on the user's cluster.
    guard KubernetesSubmission.isName(record.submission.name) else {
      throw HeatsweepError("\(file.path): the file is damaged; \(fix)")
    }
    return record
  }

  /// Updates the record and its file. If the write fails, the record is unchanged.
  mutating func write(phase: Phase, problem: String? = nil, in directory: URL) throws {
    var record = self
    record.phase = phase
    record.problem = problem
    try DurableFile.write(JSONEncoder.pretty.encode(record), to: Self.file(in: directory).path)
    self = record
  }

  static func remove(in directory: URL) throws {
    try DurableFile.removeIfPresent(file(in: directory).path)
  }

  /// Returns whether a directory is the one that was submitted, perhaps moved, and not a copy of it.
  func isSubmittedDirectory(_ directory: URL) -> Bool {
    // Host and device are not compared here, since they differ between the machines of a shared file system.
    if path == directory.path || inode == directory.inode { return true }
    // A move to another disk differs from a copy only in that the original no longer exists.
    guard host == ProcessInfo.processInfo.hostName else { return false }
    // An original that is inaccessible or damaged still exists.
    guard access(path, X_OK) == 0 else { return errno == ENOENT || errno == ENOTDIR }
    do {
      return try Self.read(in: URL(filePath: path))?.submission.name != submission.name
    } catch {
      return false
    }
  }

  private static func file(in directory: URL) -> URL {
    directory.appending(path: "\(BatchSystem.kubernetes.folderName)/submission.json")
  }
}
