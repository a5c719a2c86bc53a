import Cluster
import Files
import Foundation

/// The status and new log lines that a coordinator's pod sends to a command that watches its study.
package struct PodProgress: JSONRepresentable {
  package let status: StudyStatus

  /// The bytes of a log from the requested offset.
  private let log: Data

  /// Whether the log is that of a trial that has ended.
  package let hasTrialEnded: Bool

  /// Reads a log on the volume, after the state of its trial, so that no line is missing if `hasTrialEnded`.
  /// - Parameter trial: the ID of the trial whose log is read; `nil` for that of the study.
  package init(_ status: StudyStatus, trial: String?, offset: UInt64) throws {
    self.status = status
    // For a new reader, all trials count as changed.
    let trials = trial == nil ? [] : try StudyReader(directory: PodFiles.study).changedTrials()
    hasTrialEnded = trials.contains { $0.id == trial && $0.state.isFinal }
    let logs = StudyLogs(of: PodFiles.study)
    var reader = LogReader(path: trial.map(logs.path(ofTrial:)) ?? logs.studyPath, offset: offset)
    log = reader.readNewBytes() ?? Data()
  }

  /// Writes to the local copy of the log. Concurrent commands are safe: they write the same bytes at the same offset.
  func writeLog(to path: String, at offset: UInt64) throws {
    guard !log.isEmpty else { return }
    try URL(filePath: path).deletingLastPathComponent().makeDirectory(depth: 1)
    let descriptor = open(path, O_WRONLY | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0o644)
    guard descriptor >= 0 else { throw FileError(path: path, action: "open", code: errno) }
    let file = FileHandle(fileDescriptor: descriptor, closeOnDealloc: true)
    try file.seek(toOffset: offset)
    try file.write(contentsOf: log)
  }
}
