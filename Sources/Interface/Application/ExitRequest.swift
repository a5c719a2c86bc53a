import Cluster

/// Ends the program with an exit code. Its reason has been printed already.
package struct ExitRequest: Error {
  package let code: Int32

  package init(_ code: Int32) {
    self.code = code
  }

  /// Requests the exit code of a command whose study has ended in a state.
  package init(_ state: StudyState) {
    code = state.exitCode ?? 1
  }
}
