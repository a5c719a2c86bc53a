import Files
import Launchers
import Logging
import StudyRuns
import Terminal
import TrialResults

/// The trained models of a study that a user has chosen. Without a choice, they are those of the recommended arm.
package struct ModelSelection {
  private let trial: String?
  private let arm: String?
  private let experiment: String?

  package init(trial: String?, arm: String?, experiment: String?) {
    self.trial = trial
    self.arm = arm
    self.experiment = experiment
  }

  /// Returns the trials of the selected ensemble.
  package func members(in results: StudyDirectory) throws -> [TrialRecord] {
    try trial.map { [try results.trainedTrial($0)] } ?? results.ensemble(experiment: experiment, arm: arm)
  }

  /// Logs which study and which of its models are used.
  package func log(_ members: [TrialRecord], in results: StudyDirectory) {
    let model = members.count == 1 ? "the model \(members[0].trial.id)" : "the mean of \(members.count) models"
    let hasOthers = arm == nil && trial == nil && results.study.experiments.flatMap(\.arms).count > 1
    results.logUse(of: "\(model) of the arm \(members[0].trial.arm.name)\(hasOthers ? "; --arm selects another" : "")")
  }
}

extension StudyDirectory {
  /// Logs that this study is used, since a folder of images may have several.
  /// - Parameter models: a description of the selected models.
  package func logUse(of models: String) {
    Logger.console.info("using the study \(study.name) in \(url.relativePath): \(models)")
    guard (try? KubernetesJobs(directory: url).activeName) != nil else { return }
    let command = "heatsweep report \(url.relativePath.shellWord)"
    Logger.console.warning("the study is on Kubernetes, where it may have more models; to fetch them, run: \(command)")
  }
}
