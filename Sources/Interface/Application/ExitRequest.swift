import Cluster
import Foundation
import Logging

/// Ends the program with an exit code. Its reason has been printed already.
package struct ExitRequest: Error {
  package let code: Int32

  package init(_ code: Int32) {
    self.code = code
  }

  /// Creates the request for the exit code of a study's state. A state that is not final counts as a failure.
  package init(_ state: StudyState) {
    code = state.exitCode ?? EXIT_FAILURE
  }

  /// Logs how to resume work that the user has stopped, and returns the request for its exit code.
  package static func logStopped(resumeCommand command: String) -> ExitRequest {
    Logger.console.info("stopped; progress is saved. To resume, run: \(command)")
    return ExitRequest(StudyState.stopped)
  }
}
