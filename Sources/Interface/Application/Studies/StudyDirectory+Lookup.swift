import Coordination
import DatasetSources
import Files
import Foundation
import Launchers
import Logging
import ModelExchange
import Studies
import StudyRuns
import Terminal

extension StudyDirectory {
  /// Returns the name that the output directory of a study has without `--output`.
  static func defaultName(study name: String) -> String {
    "heatsweep-output-\(name)"
  }

  /// Reads the study that a path refers to.
  /// - Parameter path: the output directory, or the study file or folder of images that was run.
  package init(resolving path: String) throws {
    let url = URL(filePath: path)
    guard !Self.containsStudy(url) else {
      try self.init(url)
      return
    }
    guard let kind = PathKind(of: url.path) else { throw HeatsweepError("\(path): no such file or directory") }
    // If the user has passed the model file of another framework, the error explains how to convert it.
    if let advice = ImportedNetwork.exportAdvice(for: path) { throw HeatsweepError("\(path): \(advice)") }
    if kind == .directory {
      let latest = try FolderStudyFinder(path: path).latestStudy()
      guard let latest else { throw Self.missingStudyError(path, in: "the current directory") }
      self = latest
    } else {
      // Only the name is read from the study file, since its images and weights may be missing.
      let output = URL(filePath: Self.defaultName(study: try StudyFile(path: path).outline.name))
      guard Self.containsStudy(output) else { throw Self.missingStudyError(path, in: output.relativePath) }
      try self.init(output)
    }
  }

  /// Returns the stored state of the trial that a user names by its ID or number.
  func storedTrial(_ name: String) throws -> StoredTrial {
    stored.trials[try trial(name).trial.number]
  }

  /// Logs which study and models a command uses, since a folder of images may have several studies. Warns if the
  /// study is on Kubernetes, where it may have more models.
  package func logSelection(of modelsDescription: String) {
    Logger.console.info("using the study \(study.name) in \(url.relativePath): \(modelsDescription)")
    guard (try? KubernetesJobs(directory: url).activeSubmissionName) != nil else { return }
    let command = "heatsweep report \(url.relativePath.shellWord)"
    Logger.console.warning("the study is on Kubernetes, where it may have more models; to fetch them, run: \(command)")
  }

  private static func missingStudyError(_ path: String, in place: String) -> HeatsweepError {
    HeatsweepError("\(path): has no trained model in \(place); to train some, run: heatsweep run \(path.shellWord)")
  }
}
