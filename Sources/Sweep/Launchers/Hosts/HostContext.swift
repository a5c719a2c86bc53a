import Cluster
import Files
import Foundation

/// The values that all hosts of a launch share.
struct HostContext {
  /// The file `launch.json` in the output directory, by which the next launch finds the study's files on the hosts.
  private struct Record: Codable {
    /// The study's ID on the hosts. It is random, because different users and studies may share a host.
    var sweepID = String(UUID().uuidString.lowercased().prefix(13))
  }

  let bundle: ProgramBundle
  let directory: URL

  /// The name of the study's directory on hosts. It contains the inode of `launch.json`, which stays the same if the
  /// output directory is moved, so that running workers are found. In a copy it differs, since two launches must not
  /// share workers.
  let studyDirectoryName: String

  /// Whether a previous launch of the study may have left workers on the hosts.
  let isResumed: Bool

  // The remaining values are needed only to start workers, not to stop them.
  var coordinatorAddress = (address: "", port: 0)
  var keys: KeyDirectory?
  var cacheLimit: Double?

  /// Reads or creates `launch.json`. The output directory must be locked.
  init(directory: URL, bundle: ProgramBundle) throws {
    let file = directory.appending(path: "launch.json")
    let bytes = FileManager.default.contents(atPath: file.path)
    let stored = bytes.flatMap { try? JSONDecoder().decode(Record.self, from: $0) }
    let record = stored ?? Record()
    if stored == nil { try DurableFile.write(JSONEncoder().encode(record), to: file.path) }
    self.bundle = bundle
    self.directory = directory
    studyDirectoryName = "\(record.sweepID)-\(file.inode)"
    isResumed = bytes != nil
  }
}
