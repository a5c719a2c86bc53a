import Files
import Processes

/// A feature of heatsweep 3.0 that a stored study uses, and that later versions lack.
package struct RemovedFeature: Error {
  private let name: String

  /// - Parameter name: a phrase that follows "uses".
  package init(_ name: String) {
    self.name = name
  }

  /// Returns the error for users.
  /// - Parameter path: the file of the store.
  package func error(at path: String) -> HeatsweepError {
    HeatsweepError(
      """
      \(path): the study uses \(name), which heatsweep \(CurrentExecutable.version) no longer has; open it with \
      heatsweep 3.0, or run a new study with another --output
      """)
  }
}
