import Coordination
import Foundation

/// What a coordinator needs to know about its trials, which are otherwise opaque data to it.
///
/// The methods are called on several threads. By default, trials need no data, and every result is valid.
package protocol Workload: Sendable {
  /// Returns data that workers on other machines request by name (see `RemoteData`), or `nil` if the name is unknown.
  /// Called once per known name. Errors stop the coordinator.
  /// - Returns: the bytes, and the path of a file that contains them, if there is one.
  func data(named name: String) throws -> (bytes: Data, path: String?)?

  /// Returns the answer to a query of a trial, or `nil` if the query is unknown. The same query must always get the
  /// same answer. Errors stop the coordinator.
  func answer(to query: String, ofTrial id: String) throws -> Data?

  /// Returns the reason to reject a result, which a faulty or malicious worker may have made up; `nil` if it is valid.
  /// - Parameter files: the directory of the result's output files, if they are stored.
  func rejectionReason(of report: ResultReport, files: URL?) -> String?

  /// Returns a phrase for the line of a finished trial, whose result is stored; `nil` for none.
  func describeResult(ofTrial number: Int) -> String?

  /// Returns the size in bytes of the largest file of a kind that a trial can produce.
  func maxFileSize(_ kind: FileOffer.Kind, ofTrial number: Int) -> Int

  /// Returns the number of epochs that a trial can report.
  func maxEpochCount(ofTrial number: Int) -> Int
}

extension Workload {
  package func data(named name: String) -> (bytes: Data, path: String?)? {
    nil
  }

  package func answer(to query: String, ofTrial id: String) -> Data? {
    nil
  }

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
}

/// A workload with all defaults.
struct OpaqueWorkload: Workload {}
