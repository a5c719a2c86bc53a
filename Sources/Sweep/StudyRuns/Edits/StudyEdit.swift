import Cluster
import Coordination
import Documents
import Files
import Foundation
import Studies

/// The changes in its output directory that a study needs after it has grown.
struct StudyEdit {
  private let stored: StoredStudy
  private let edited: StudyRun

  /// The trials of `edited`, followed by the final trials of its searches.
  private let trials: [Trial]

  private let matching: TrialMatching

  /// - Throws: `HeatsweepError` if the ID of a new trial belongs to a stored one.
  init(of stored: StoredStudy, to edited: StudyRun) throws {
    self.stored = stored
    self.edited = edited
    (trials, matching) = try edited.matchTrials(in: stored)
    if let id = matching.conflictingIDs.first {
      throw HeatsweepError(
        "\(edited.directory.path): has a trial \(id) with other settings; choose another directory with --output")
    }
  }

  var summary: String {
    let newCount = matching.storedNumbers.count { $0 == nil }
    guard newCount > 0 else { return "the study file has changed: no trials are affected" }
    return "the study file has changed: \(trials.count.counted("trial")), \(newCount) new"
  }

  /// Changes the output directory. If this is interrupted, applying the same edit again completes it.
  func apply() throws {
    let store = try StudyStore(stored)
    // The IDs of trials get more digits as an arm grows.
    let ids = zip(trials, matching.storedNumbers).compactMap { trial, number in
      number.map { (old: stored.allTrials[$0].id, new: trial.id) }
    }
    OutputEntry.removeTensorBoardFiles(ofTrials: ids.filter { $0 != $1 }.flatMap { [$0, $1] }, in: edited.directory)
    let sweep = try Sweep(
      name: edited.study.name, studyText: edited.sweep.studyText, resolvedStudy: edited.sweep.resolvedStudy,
      analysisPlan: JSONEncoder.stable.encode(updatedAnalysisPlan()), trials: edited.sweep.trials)
    try store.update(to: sweep, matching)
  }

  private func updatedAnalysisPlan() throws -> AnalysisPlan {
    let finished = try stored.allTrials.filter { $0.result != nil }.map(stored.decodedTrial)
    return try JSONDecoder().decode(AnalysisPlan.self, from: stored.sweep.analysisPlan)
      .updated(to: edited.study, experimentsWithResults: Set(finished.map(\.experiment.name)))
  }
}
