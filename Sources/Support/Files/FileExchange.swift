import Foundation

/// Divides the computation of files among the hosts of a study. A file is identified by a key: a digest of everything
/// that determines its bytes. The methods throw an error if the trial is cancelled.
package protocol FileExchange: Sendable {
  /// Returns the next step to get one of these files, of which this host has none.
  func nextStep(toGet keys: [String]) throws -> FileExchangeStep

  /// Gives a computed file to other hosts, and waits until they can download it.
  func publish(fileAt path: String, key: String) throws

  /// Passes the chunks of a file to `receive`. Returns `false` if it is missing or damaged.
  func download(digest: String, size: Int, _ receive: (Data) throws -> Void) throws -> Bool

  /// Adds a line to the log of the trial.
  func log(_ line: String)
}

package enum FileExchangeStep: Sendable {
  /// The caller computes the file and publishes it.
  case compute(key: String)

  case download(key: String, digest: String, size: Int)

  /// Other workers are computing all of the files.
  case wait

  /// The files are not shared.
  case computeAlone
}
