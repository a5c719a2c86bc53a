import Foundation

/// A trial as a sweep plans it. Only workers decode `payload`.
package struct PlannedTrial: Sendable, Equatable {
  /// The number of the trial, from 0 within a sweep.
  package let number: Int

  /// The ID of the trial, which is also the name of its directory.
  package let id: String

  /// The settings of the trial, which the cluster does not interpret. The same study must always give the same bytes.
  package let payload: Data

  package init(number: Int = 0, id: String, payload: Data) {
    self.number = number
    self.id = id
    self.payload = payload
  }
}

/// The trials that a running sweep gains, since their settings depend on the results of others.
package struct TrialAddition: Sendable, Equatable {
  /// The new trials, whose numbers follow those of all others.
  package var trials: [PlannedTrial]

  /// An upper bound of the number of trials that will be added later. The sweep is not complete until it is 0.
  package var upcomingCount: Int

  package init(trials: [PlannedTrial] = [], upcomingCount: Int = 0) {
    self.trials = trials
    self.upcomingCount = upcomingCount
  }
}
