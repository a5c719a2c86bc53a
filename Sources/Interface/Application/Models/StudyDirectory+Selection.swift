import Files
import Launchers
import Logging
import StudyRuns
import Terminal

extension StudyDirectory {
  /// Logs which study and models a command uses, since a folder of images may have several studies.
  /// - Parameter models: a description of the selected models.
  package func logSelection(of models: String) {
    Logger.console.info("using the study \(study.name) in \(url.relativePath): \(models)")
    guard (try? KubernetesJobs(directory: url).activeName) != nil else { return }
    let command = "heatsweep report \(url.relativePath.shellWord)"
    Logger.console.warning("the study is on Kubernetes, where it may have more models; to fetch them, run: \(command)")
  }
}
