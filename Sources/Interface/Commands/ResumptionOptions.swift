import Application
import ArgumentParser

/// The options of `heatsweep run` for resuming a study from its output directory.
struct ResumptionOptions: ParsableArguments {
  @Option(
    help: .value("folder", "New location of the study's images, or a folder with both images and pretrained weights."),
    completion: .directory)
  var data: String?

  @Option(
    help: .value(
      "id",
      """
      Train this trial again: its ID or number, as in results.csv; repeatable. The trial keeps its old result until \
      the new one is available.
      """))
  var retry: [String] = []

  @Flag(help: "Train all failed trials again.") var retryFailed = false

  @Flag(help: "Retry the trials in the next run of the study instead of now.") var queueOnly = false

  @Flag(help: "Train on this machine, instead of on the previous run's hosts or cluster.") var local = false

  @Option(help: .value("option", "Unset an option of the previous run; repeatable. 'sbatch' unsets those after --."))
  var without: [LaunchSettings.Name] = []

  /// The stored options that the command line unsets.
  var removedOptions: [LaunchSettings.Name] { without + (local ? LaunchSettings.Name.backendOptions : []) }

  /// The finished trials to train again; `nil` for none.
  var trialRetry: TrialRetry? {
    if retryFailed { return .failed }
    return retry.isEmpty ? nil : .trials(retry)
  }

  /// Returns the name of a set option that the run of a study file cannot have; `nil` if there is none.
  func firstInvalidOption(hasPreviousRun: Bool) -> String? {
    if data != nil { return "--data" }
    if local, !hasPreviousRun { return "--local" }
    if !without.isEmpty, !hasPreviousRun { return "--without" }
    if retryFailed { return "--retry-failed" }
    return retry.isEmpty ? nil : "--retry"
  }

  func validate() throws {
    if retryFailed, !retry.isEmpty { throw ValidationError("expected either --retry or --retry-failed") }
    if queueOnly, trialRetry == nil { throw ValidationError("--queue-only needs --retry or --retry-failed") }
  }
}
