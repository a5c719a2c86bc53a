import Cluster
import Documents
import Files
import Foundation
import TrialResults

extension StudyDirectory {
  /// The files and folders of an output directory, for the manual. A test compares them with the directory of a real
  /// study.
  package static let contents = [
    FieldDefinition(.report, "The conclusion, figures and statistics, in a single file that works offline."),
    FieldDefinition(.results, "A row per model, with its settings and metrics."),
    FieldDefinition(.classes, "A row per model and class, with the metrics on the test images of that class."),
    FieldDefinition(.curves, "A row per model and epoch, with its losses and accuracies; also while it trains."),
    FieldDefinition(
      .images,
      "A row per model and test image, internal or external, with its prediction and the metrics of its heatmaps."),
    FieldDefinition(.cues, "A row per arm and [cue](cues.md#the-ranking), with how far the arm follows it."),
    FieldDefinition(.conceptTable, "A row per image, with 1 for each [concept](cues.md) that it has, and else 0."),
    FieldDefinition(.summary, "The conclusions and all statistics."),
    FieldDefinition(.figures, "The figures of the report as SVG, each with its data as CSV."),
    FieldDefinition(
      .models,
      """
      A folder per trial, with its weights (safetensors, without frozen layers), its example heatmaps and, until it \
      has finished, its checkpoints.
      """),
    FieldDefinition(.logs, "The messages of the study, each worker and each trial. `heatsweep logs` prints them."),
    FieldDefinition(.tensorboard, "Learning curves, hyperparameters and heatmaps, with `--tensorboard`."),
    FieldDefinition(.datasets, "The names, patients and metadata of your own test images, and warnings about them."),
    FieldDefinition(.concepts, "The concepts, their pictures, and their regions in each image."),
    FieldDefinition(.properties, "The properties of each image, such as its color, and examples of the cues."),
    FieldDefinition(.laterEdits, "The predictions on edited images that models have made after their trials."),
    FieldDefinition(.studyFilePath, "The path of the study file, for the commands that are suggested."),
    FieldDefinition(.splits, "The split or fold of each of your own images, for `split: {table: FILE}`."),
    FieldDefinition(.inputs, "The study files, tables and images of a study that was written in [Python](python.md)."),
    FieldDefinition("tracking-id", "The name by which Python finds the study's runs in MLflow and W&B."),
    FieldDefinition("wandb-runs.json", "The runs that Python has sent to W&B."),
    FieldDefinition(.externalTests, "The predictions for external test sets."),
    FieldDefinition(
      .store,
      """
      The study file, and the state and result of each trial. While the study runs, programs other than heatsweep \
      may open it only on the coordinator's machine.
      """),
    FieldDefinition(.data, "Images, pretrained weights and cached backbone features for workers on other machines."),
    FieldDefinition(.tests, "The progress of each external test on other hosts, until it is finished."),
    FieldDefinition(.lock, "Locked while a coordinator uses the directory."),
    FieldDefinition(.launchOptions, "How the study was last launched, for `heatsweep run DIRECTORY`."),
    FieldDefinition(
      .slurmJobs,
      "The authentication keys of the last Slurm jobs, and the error message if the coordinator's job has failed."),
    FieldDefinition(
      .kubernetesJobs,
      "The keys and error message of the last Kubernetes jobs and, until the results are fetched, the volume's name."),
    FieldDefinition(.endpoint, "The addresses of the coordinator, for workers that share the directory."),
    FieldDefinition(.hostLaunchRecord, "Identifies the workers of `heatsweep run --hosts`, to find them again."),
    FieldDefinition(.activeHosts, "The hosts on which workers may be running, for `heatsweep stop`."),
    FieldDefinition(.hostsWithFiles, "The hosts that may still have images of the study."),
    FieldDefinition(.webToken, "The token of the dashboard of `run`. Only its owner can read it."),
    FieldDefinition(.webAddress, "The address at which `run` has served the dashboard last."),
    FieldDefinition(.webLock, "Locked while `run` serves the dashboard."),
  ]

  /// The files that may exist before the study's database is created. `keys` is for `--keys OUTPUT/keys`.
  private static let filesBeforeDatabase: [String] =
    [
      OutputEntry.lock, .logs, .inputs, .concepts, .conceptTable, .properties, .laterEdits, .endpoint,
      .hostLaunchRecord,
    ].map(
      \.rawValue)
    + BatchSystem.allCases.map(\.folderName)
    + [OutputEntry.activeHosts.rawValue, OutputEntry.hostsWithFiles.rawValue, WebServerState.tokenName, "keys"]

  /// Throws `HeatsweepError` if a directory contains unrelated files but no study.
  package static func checkForUnrelatedFiles(in directory: URL) throws {
    guard !containsStudy(directory) else { return }
    let files = (try? FileManager.default.contentsOfDirectory(atPath: directory.path)) ?? []
    let unrelated = files.filter { !$0.hasPrefix(".") && $0 != "lost+found" && !filesBeforeDatabase.contains($0) }
    guard let example = unrelated.min() else { return }
    throw HeatsweepError(
      """
      \(directory.path): the output directory contains unrelated files, such as '\(example)'; choose another one with \
      --output
      """)
  }
}

extension FieldDefinition {
  fileprivate init(_ entry: OutputEntry, _ definition: String) {
    self.init(entry.rawValue, definition)
  }
}
