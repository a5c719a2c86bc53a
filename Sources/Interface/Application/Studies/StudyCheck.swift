import Datasets
import Documents
import Files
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
  /// Prints the account of the datasets, the warnings, and the plan with its duration; writes the data report.
  /// - Parameter reportDirectory: `nil` for a directory that is named after the study.
  package static func run(on studyRun: StudyRun, reportDirectory: URL?, cache: CacheSettings) throws {
    let study = studyRun.study
    let directory = reportDirectory ?? URL(filePath: "heatsweep-data-\(study.name)")
    guard !StudyDirectory.containsStudy(directory), !DataReport.wouldReplaceForeignFile(in: directory) else {
      throw HeatsweepError("\(directory.path): a check would replace other files here; choose another --output")
    }
    let trials = study.trials()
    let loaded = try study.experiments.compactMap { experiment in
      let trial = trials.first { $0.experiment.name == experiment.name }
      return try trial.map { (experiment: experiment, item: try loadImages(of: $0, from: studyRun.datasets)) }
    }
    let reportFile = try ProgressLine.showing("Writing the data report") {
      try DataReport(study: study.name, items: loaded.map(\.item)).write(to: directory)
    }
    let account = try studyRun.accountLines(study.datasetRecords(from: studyRun.datasets))
    if !account.isEmpty { writeOutput(account.joined(separator: "\n") + "\n") }
    for item in loaded.uniqued(by: \.experiment.baseName).map(\.item) {
      if let listing = item.summary?.unusableFiles.lines, !listing.isEmpty {
        writeOutput(listing.joined(separator: "\n") + "\n")
      }
      if item.summary == nil {
        writeOutput("Experiment \(item.name): \(item.source.description.explanation)\n\n\(imageCounts(of: item))\n")
      }
    }
    for block in loaded.flatMap(\.experiment.targetLayerDescriptions).uniqued() + study.armDifferences {
      writeOutput("\(block)\n")
    }
    // The speed is measured with one thread, which a worker has by default.
    Threads.setCount(1)
    let plan = StudyPlan(measuring: study).lines(cores: AvailableCores.count, cache: cache)
    writeOutput(plan.joined(separator: "\n") + "\n")
    for warning in [study.statisticalPowerWarning].compactMap(\.self) + study.settingWarnings {
      writeOutput("warning: \(warning)\n")
    }
    writeOutput("report: \(reportFile.path)")
  }

  private static func loadImages(of trial: Trial, from datasets: DatasetStore) throws -> DataReport.Item {
    let source = trial.experiment.source
    let images = try source.customDataset?.load(from: datasets)
    let sets = try ImageSets(ImageSets.Source(of: trial), from: datasets)
    var item = DataReport.Item(name: trial.experiment.name, source: source, sets: sets, summary: images?.summary)
    if source.label == source.labelSet?.labels.first { item.labels = images?.labelSummaries ?? [] }
    return item
  }

  /// Returns the number of images per class and split, for synthetic images.
  private static func imageCounts(of item: DataReport.Item) -> TextTable {
    let classes = item.source.format.classes
    let rows = DatasetSplit.allCases.map { split in
      [split.rawValue] + classes.indices.map { index in "\(item.sets[split].classIndices.count { $0 == index })" }
    }
    return TextTable([["images"] + classes] + rows)
  }
}
