import Coordination

/// The numbers of incidents in a study, summed over all restarts of the coordinator.
package struct IncidentCounts: Codable, Sendable, Equatable {
  package var workersLost = 0
  package var trialsRequeued = 0
  package var failuresRetried = 0
  package var trialsFailed = 0
  package var duplicateResults = 0
  package var resultMismatches = 0

  package init() {}

  package subscript(incident: Incident) -> Int {
    get { self[keyPath: Self.path(incident)] }
    set { self[keyPath: Self.path(incident)] = newValue }
  }

  private static func path(_ incident: Incident) -> WritableKeyPath<IncidentCounts, Int> {
    switch incident {
    case .workerLost: \.workersLost
    case .trialRequeued: \.trialsRequeued
    case .failureRetried: \.failuresRetried
    case .trialFailed: \.trialsFailed
    case .duplicateResult: \.duplicateResults
    case .resultMismatch: \.resultMismatches
    }
  }
}
