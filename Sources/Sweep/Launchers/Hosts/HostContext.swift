import Cluster
import Files
import Foundation

/// The values that all hosts share during one run of a study.
struct HostContext {
  /// The values that are needed to start workers, but not to stop them.
  struct WorkerSetup {
    let coordinatorAddress: (host: String, port: Int)
    let keys: KeyDirectory

    /// The `--cache-limit` of the workers; `nil` for their default.
    let cacheLimitGB: Double?
  }

  /// The file `launch.json` in the output directory, by which the next run finds the study's files on the hosts.
  private struct Record: Codable {
    /// The first two groups of a UUID, such as `1b4e28ba-2fa1`. It is random, since many studies may share a host.
    var studyID = String(UUID().uuidString.lowercased().prefix(13))
  }

  let programBundle: ProgramBundle
  let outputDirectory: URL

  /// `nil` if there is no coordinator, so that workers can only be stopped.
  let workerSetup: WorkerSetup?

  /// The name of the study's directory on hosts. It contains the inode of `launch.json`, which stays the same if the
  /// output directory is moved within its file system, so that running workers are found. In a copy of the directory
  /// it differs, since two runs must not share workers.
  let studyDirectoryName: String

  /// The output directory must be locked.
  init(in directory: URL, bundle: ProgramBundle, workerSetup: WorkerSetup?) throws {
    programBundle = bundle
    outputDirectory = directory
    self.workerSetup = workerSetup
    studyDirectoryName = try Self.studyDirectoryName(in: directory)
  }

  /// Reads or creates `launch.json`.
  /// - Throws: `HeatsweepError` if the file is damaged. A new ID would lose track of the running workers.
  static func studyDirectoryName(in directory: URL) throws -> String {
    let file = OutputEntry.hostLaunchRecord.url(in: directory)
    let fix = "stop any workers of the study on its hosts, and delete the file"
    let stored = try JSONDecoder().decodeIfPresent(Record.self, at: file, fix: fix)
    let record = stored ?? Record()
    if stored == nil { try DurableFile.write(JSONEncoder().encode(record), to: file.path) }
    return "\(record.studyID)-\(file.inode)"
  }
}
