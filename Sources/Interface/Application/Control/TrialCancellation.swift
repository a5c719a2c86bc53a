import Cluster
import Coordination
import Datasets
import Files
import Foundation
import StudyRuns
import Terminal

/// Unfinished trials that a user wants to cancel.
package enum TrialCancellation {
  /// The trials with these IDs or numbers.
  case trials([String])

  /// All unfinished trials of an arm.
  case arm(String)

  /// Cancels the trials, through the coordinator if one is running, and prints the final state of each.
  package func apply(in directory: URL) throws {
    let control = StudyControl(directory: directory)
    try control.requireOwner()
    let wasForwarded = try KubernetesStudy(directory: directory).forwardIfRunning("cancel", arguments)
    if wasForwarded { return }
    let study = try StudyDirectory.readShowingProgress(at: directory)
    try study.stored.header.removedFeatures.requireNone()
    try cancel(selectedTrials(of: study), of: study, through: control)
    // If that has ended a search, its winner now has final trials.
    guard case .arm(let arm) = self, study.hasFinalTrials else { return }
    let finals = try StudyDirectory(directory).unfinishedTrials(of: arm)
    if !finals.isEmpty { try cancel(finals, of: study, through: control) }
  }

  private func cancel(_ selected: [StoredTrial], of study: StudyDirectory, through control: StudyControl) throws {
    let directory = study.url
    let ids = selected.map(\.id)
    let wasDelivered = try control.send(.cancel(trialIDs: ids))
    if !wasDelivered {
      // No coordinator is running, so the store is changed directly.
      try withExtendedLifetime(StudyStore.lock(directory)) {
        let store = try StudyStore(directory: directory, sweep: study.stored.sweep)
        try store.cancel(selected.map(\.number))
        guard study.hasFinalTrials else { return }
        try StudyRun(storedIn: directory, datasets: DatasetStore()).addFinalTrials(to: store)
      }
    }
    for trial in try StoredStudy(directory: directory).trials where ids.contains(trial.id) {
      writeOutput("\(trial.id): \(trial.state == .cancelled ? "cancelled" : "has finished in the meantime")")
    }
  }

  /// The arguments of `heatsweep cancel` for this selection.
  private var arguments: [String] {
    switch self {
    case .trials(let names): ["--"] + names
    case .arm(let arm): ["--arm=\(arm)"]
    }
  }

  private func selectedTrials(of study: StudyDirectory) throws -> [StoredTrial] {
    let path = study.url.relativePath
    switch self {
    case .trials(let names):
      return try names.map { name in
        let trial = try study.storedTrial(name)
        guard !trial.state.isFinal else {
          throw HeatsweepError("\(path): the trial '\(name)' has already finished (\(trial.state.rawValue))")
        }
        return trial
      }
    case .arm(let arm):
      try study.requireKnown("arm", arm, among: study.records.map(\.trial.armName).uniqued())
      let unfinished = study.unfinishedTrials(of: arm)
      guard !unfinished.isEmpty else { throw HeatsweepError("\(path): all trials of '\(arm)' have already finished") }
      return unfinished
    }
  }
}

extension StudyDirectory {
  fileprivate var hasFinalTrials: Bool { study.experiments.contains { $0.finalTrials != nil } }

  fileprivate func unfinishedTrials(of arm: String) -> [StoredTrial] {
    stored.trials.filter { !$0.state.isFinal && allRecords[$0.number].trial.armName == arm }
  }
}
