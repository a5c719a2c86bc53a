import Cluster
import Foundation

/// The answer of a coordinator's pod to a command that watches its study.
package struct PodProgress: JSONRepresentable {
  package let status: StudyStatus

  /// The bytes of a log from the offset that was asked for.
  let log: Data

  /// Whether the log is that of a trial that has ended.
  package let hasTrialEnded: Bool

  /// - Parameter trial: the ID of the trial whose log is read; `nil` for that of the study.
  package init(_ status: StudyStatus, trial: String?, offset: UInt64) throws {
    self.status = status
    let trials = trial == nil ? [] : try StudyReader(directory: PodFiles.study).changedTrials()
    hasTrialEnded = trials.contains { $0.id == trial && $0.state.isFinal }
    let logs = StudyLogs(of: PodFiles.study)
    let file = FileHandle(forReadingAtPath: trial.map(logs.path) ?? logs.studyPath)
    try file?.seek(toOffset: offset)
    log = try file?.readToEnd() ?? Data()
  }
}
