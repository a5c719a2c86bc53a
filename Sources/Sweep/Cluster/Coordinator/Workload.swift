import Coordination
import Foundation

/// What a coordinator needs to know about its trials, which are otherwise opaque data to it.
///
/// The methods are called on several threads. By default, trials need no data, and every result is valid. The
/// numbers after the last trial belong to the tasks of a `FollowUp`.
package protocol Workload: Sendable {
  /// Returns data that workers on other machines request by name (see `RemoteData`), or `nil` if the name is unknown.
  /// Called once per known name. Errors stop the coordinator.
  /// - Returns: the bytes, and the path of a file that contains them, if there is one.
  func data(named name: String) throws -> (bytes: Data, path: String?)?

  /// Returns the answer to a query of a trial, or `nil` if the query is unknown. The same query must always get the
  /// same answer. Errors stop the coordinator.
  func answer(to query: String, ofTrial number: Int) throws -> QueryAnswer?

  /// Returns the trials that the stored results call for, and that the store lacks. Called before all other methods,
  /// once the trials of this run are pending in the store.
  func begin() throws -> TrialAddition

  /// Returns the trials that follow from the end of a trial, or `nil` if nothing changes. They are stored in the same
  /// transaction as that end.
  /// - Parameter trial: with its `result`, if it is done.
  func didEnd(_ trial: StoredTrial) throws -> TrialAddition?

  /// Tells the workload that all ends of which it knows are stored, so that it may remove files that they supersede.
  func didStoreChanges()

  /// Returns the reason to reject a result, which a faulty or malicious worker may have made up; `nil` if it is valid.
  /// - Parameter files: the directory of the result's output files, if they are stored.
  func rejectionReason(of report: ResultReport, files: URL?) -> String?

  /// Returns a phrase for the line of a finished trial, whose result is stored; `nil` for none.
  func describeResult(ofTrial number: Int) -> String?

  /// Returns the size in bytes of the largest file of a kind that a trial can produce.
  func maxFileSize(_ kind: FileOffer.Kind, ofTrial number: Int) -> Int

  /// Returns the number of epochs that a trial can report.
  func maxEpochCount(ofTrial number: Int) -> Int

  /// Returns the trials that need little time once any of them is done, among them this one; empty for none.
  func peers(ofTrial number: Int) -> [Int]

  /// Returns a positive number that is roughly proportional to the duration of a trial, without its setup.
  func plannedWork(ofTrial number: Int) -> Double
}

extension Workload {
  package func data(named name: String) -> (bytes: Data, path: String?)? {
    nil
  }

  package func answer(to query: String, ofTrial number: Int) -> QueryAnswer? {
    nil
  }

  package func begin() -> TrialAddition {
    TrialAddition()
  }

  package func didEnd(_ trial: StoredTrial) -> TrialAddition? {
    nil
  }

  package func didStoreChanges() {}

  package func rejectionReason(of report: ResultReport, files: URL?) -> String? {
    nil
  }

  package func describeResult(ofTrial number: Int) -> String? {
    nil
  }

  package func maxFileSize(_ kind: FileOffer.Kind, ofTrial number: Int) -> Int {
    .max
  }

  package func maxEpochCount(ofTrial number: Int) -> Int {
    .max
  }

  package func peers(ofTrial number: Int) -> [Int] {
    []
  }

  package func plannedWork(ofTrial number: Int) -> Double {
    1
  }
}

/// A workload with all defaults.
struct OpaqueWorkload: Workload {}

/// The answer to a query of a trial, and the decisions that were made for it.
package struct QueryAnswer: Sendable {
  package let payload: Data

  /// The changes, which are stored before the answer is sent.
  package let changes: [DurableChange]

  package init(_ payload: Data, changes: [DurableChange] = []) {
    self.payload = payload
    self.changes = changes
  }
}
