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
package struct StudyCheck {
  private let study: Study
  private let datasets: DatasetStore

  package init(_ run: StudyRun) {
    study = run.study
    datasets = run.datasets
  }

  /// Prints the datasets, the plan and the warnings, and writes the data report into a directory.
  package func run(reportDirectory: URL?) throws {
    let trials = study.trials()
    let items = try study.experiments.compactMap { experiment in
      try trials.first { $0.experiment.name == experiment.name }.map(loadImages)
    }
    let page = try ProgressLine.showing("Writing the page of examples") {
      try DataReport(study: study.name, items: items)
        .write(to: reportDirectory ?? URL(filePath: "heatsweep-data-\(study.name)"))
    }
    for (item, experiment) in zip(items, study.experiments) {
      print("Experiment \(item.name): \(item.source.description.explanation)\n")
      print(item.summary?.text ?? "\(imageCounts(of: item))\n")
      for line in experiment.targetLayerDescriptions {
        print("\(line)\n")
      }
    }
    // The speed is measured with one thread, which a worker has by default.
    Threads.setCount(1)
    print(StudyPlan(measuring: study).lines(cores: AvailableCores.count).joined(separator: "\n") + "\n")
    var warnings = try study.datasetRecords(from: datasets).flatMap(\.weightWarnings).map(\.text).uniqued()
    if let warning = study.statisticalPowerWarning { warnings.append(warning) }
    for warning in warnings + study.modelWarnings {
      print("warning: \(warning)\n")
    }
    print("report: \(page.path)")
  }

  private func loadImages(of trial: Trial) throws -> DataReport.Item {
    let source = trial.experiment.source
    let summary = try source.customDataset?.load(from: datasets).summary
    let sets = try ImageSets(ImageSets.Source(of: trial), from: datasets)
    return DataReport.Item(name: trial.experiment.name, source: source, sets: sets, summary: summary)
  }

  /// Returns the number of images per class and split, for synthetic and built-in datasets.
  private func imageCounts(of item: DataReport.Item) -> TextTable {
    let classes = item.source.format.classes
    let rows = DatasetSplit.allCases.map { split in
      [split.rawValue] + classes.indices.map { index in "\(item.sets[split].classIndices.count { $0 == index })" }
    }
    return TextTable([["images"] + classes] + rows)
  }
}
