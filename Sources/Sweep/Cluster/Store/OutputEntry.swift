import Foundation

/// A file or folder at the top level of a study's output directory. The raw value is its name.
///
/// All that heatsweep opens there must be listed, so that `OutputDirectory` checks it.
package enum OutputEntry: String, CaseIterable, Sendable {
  case models, logs, tensorboard, endpoint, tests, data, figures, splits, inputs
  case store = "study.sqlite"
  case newStore = "study.sqlite.new"
  case receivedStore = ".received.sqlite"
  case lock = "study.lock"
  case hostLaunchRecord = "launch.json"
  case launchOptions = "launch-options.json"
  case datasets = "datasets.json"
  case concepts = "concepts.json"
  case conceptTable = "concepts.csv"
  case properties = "properties.json"
  case laterEdits = "edits.json"
  case studyFilePath = "study-file"
  case externalTests = "external.json"
  case externalTestLock = ".external.lock"
  case activeHosts = "launch-hosts.yaml"
  case hostsWithFiles = "launch-files.json"
  case nonce = ".coordinator"
  case slurmJobs = "slurm-jobs"
  case kubernetesJobs = "kubernetes-jobs"
  case kubernetesLock = ".kubernetes.lock"
  case webToken = "web-token"
  case webAddress = "web-address"
  case webLock = "web.lock"
  case report = "report.html"
  case summary = "summary.json"
  case results = "results.csv"
  case classes = "classes.csv"
  case cues = "cues.csv"
  case curves = "curves.csv"
  case images = "images.csv"

  package func url(in directory: URL) -> URL {
    directory.appending(path: rawValue)
  }

  /// Returns the directory with the weights, example heatmaps and checkpoints of a trial.
  package static func modelDirectory(ofTrial id: String, in directory: URL) -> URL {
    models.url(in: directory).appending(path: id)
  }

  /// Returns the table with the split or fold of each image of an experiment.
  package static func splitTable(of experiment: String, in directory: URL) -> URL {
    splits.url(in: directory).appending(path: "\(experiment).csv")
  }

  /// Removes the TensorBoard files of trials that are trained again, since TensorBoard cannot reopen a finished run.
  package static func removeTensorBoardFiles(ofTrials ids: some Sequence<String>, in directory: URL) {
    for id in ids {
      try? FileManager.default.removeItem(at: tensorboard.url(in: directory).appending(path: id))
    }
  }
}
