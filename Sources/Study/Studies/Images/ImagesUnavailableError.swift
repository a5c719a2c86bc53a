/// The error that a trial's images are missing or have changed on this machine. The error counts as a failure of the
/// worker, and not of the trial.
package struct ImagesUnavailableError: Error, CustomStringConvertible {
  package let description: String

  package init(_ description: String) {
    self.description = description
  }
}
