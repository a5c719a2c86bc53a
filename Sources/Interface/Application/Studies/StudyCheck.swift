import Datasets
import Documents
import Foundation
import Images
import Kernels
import Processes
import Report
import Studies
import StudyRuns
import Terminal

/// Loads the datasets of a study as a run would, and prints what `heatsweep check` finds.
package enum StudyCheck {
  /// Prints the datasets, the trial count with the estimated duration, and the warnings; writes the data report.
  /// - Parameter reportDirectory: `nil` for a directory that is named after the study.
  package static func run(on studyRun: StudyRun, reportDirectory: URL?, cache: CacheSettings) throws {
    let study = studyRun.study
    let trials = study.trials()
    let loaded = try study.experiments.compactMap { experiment in
      let trial = trials.first { $0.experiment.name == experiment.name }
      return try trial.map { (experiment: experiment, item: try loadImages(of: $0, from: studyRun.datasets)) }
    }
    let reportFile = try ProgressLine.showing("Writing the data report") {
      try DataReport(study: study.name, items: loaded.map(\.item))
        .write(to: reportDirectory ?? URL(filePath: "heatsweep-data-\(study.name)"))
    }
    for experiments in study.experimentsByBaseName {
      guard let (experiment, item) = loaded.first(where: { $0.experiment.name == experiments[0].name }) else {
        continue
      }
      try printLabels(of: experiment, datasets: studyRun.datasets)
      writeOutput("Experiment \(item.name): \(item.source.description.explanation)\n")
      if let choices = DataChoices(of: experiment) { writeOutput(choices.lines.joined(separator: "\n") + "\n") }
      writeOutput(item.summary?.text ?? "\(imageCounts(of: item))\n")
      for line in experiment.targetLayerDescriptions {
        writeOutput("\(line)\n")
      }
    }
    for table in study.armDifferences {
      writeOutput("\(table)\n")
    }
    // The speed is measured with one thread, which a worker has by default.
    Threads.setCount(1)
    let plan = StudyPlan(measuring: study).lines(cores: AvailableCores.count, cache: cache)
    writeOutput(plan.joined(separator: "\n") + "\n")
    let printed = loaded.uniqued(by: \.experiment.baseName).flatMap { $0.item.summary?.warnings ?? [] }
    try printWarnings(about: study, datasets: studyRun.datasets, except: printed)
    writeOutput("report: \(reportFile.path)")
  }

  /// Prints the counts of all labels that share the dataset of an experiment, if it has any.
  private static func printLabels(of experiment: Experiment, datasets: DatasetStore) throws {
    guard let dataset = experiment.source.customDataset, let set = dataset.labelSet,
      let policy = dataset.settings.labelPolicy
    else { return }
    let all = try dataset.load(from: datasets).labelSummaries
    let labels = all.filter { (set.labels + set.omitted).contains($0.name) }
    var lines = LabelSummary.table(of: labels, policy: policy).lines + labels.compactMap(\.omissionSentence)
    let others = all.filter { !labels.contains($0) }.map(\.name)
    if !others.isEmpty { lines.append("Not trained, unless `labels` lists them: \(others.quotedList())") }
    if set.labels.count > 1 { lines.append("The details below are those of the first label; the report has all.") }
    writeOutput(lines.joined(separator: "\n") + "\n")
  }

  private static func printWarnings(about study: Study, datasets: DatasetStore, except printed: [DatasetWarning]) throws
  {
    let datasetWarnings = try study.datasetRecords(from: datasets).warnings.filter {
      !$0.isNotice && !printed.contains($0.warning)
    }.map(study.text)
    for warning in datasetWarnings + [study.statisticalPowerWarning].compactMap(\.self) + study.settingWarnings {
      writeOutput("warning: \(warning)\n")
    }
  }

  private static func loadImages(of trial: Trial, from datasets: DatasetStore) throws -> DataReport.Item {
    let source = trial.experiment.source
    let summary = try source.customDataset?.load(from: datasets).summary
    let sets = try ImageSets(ImageSets.Source(of: trial), from: datasets)
    return DataReport.Item(name: trial.experiment.name, source: source, sets: sets, summary: summary)
  }

  /// Returns the number of images per class and split, for synthetic and built-in datasets.
  private static func imageCounts(of item: DataReport.Item) -> TextTable {
    let classes = item.source.format.classes
    let rows = DatasetSplit.allCases.map { split in
      [split.rawValue] + classes.indices.map { index in "\(item.sets[split].classIndices.count { $0 == index })" }
    }
    return TextTable([["images"] + classes] + rows)
  }
}
