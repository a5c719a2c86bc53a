import ArgumentParser
import Documents
import Foundation
import Images
import Processes
import Report
import Studies
import Terminal

struct CheckCommand: ParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "check", abstract: "Check a study and its datasets without training.",
    discussion: """
      Reads the study file and loads the images of each experiment like a run would. Prints the number of images per \
      class and split, the columns that are associated with the class, and warnings, such as duplicates across \
      splits. Prints the plan: arms, trials, estimated time and disk space. Writes a page with example images, and \
      a table of all images.

      Images are \(imageFileFormats.map { $0.name }.list("or")) files.

      Examples: heatsweep check study.yaml
                heatsweep check photos
      """)

  @OptionGroup var study: StudyArgument

  @OptionGroup(title: "Options for a folder of images") var draft: DraftOptions

  @Option(help: .value("directory", "Output directory (default: heatsweep-data-NAME)."), completion: .directory)
  var output: String?

  @OptionGroup var cache: CacheOptions

  func run() throws {
    let datasets = cache.settings.makeDatasetStore()
    let study = try study.load(draft: draft.options, datasets: datasets).study
    let items = try study.loadExperimentImages(from: datasets)
    let directory = URL(filePath: output ?? "heatsweep-data-\(study.name)")
    let page = try ProgressLine.showing("Writing the page of examples") {
      try DataReport(study: study.name, items: items).write(to: directory)
    }
    for (item, experiment) in zip(items, study.experiments) {
      print("Experiment \(item.name): \(item.source.description.explanation)\n")
      print(item.summary?.text ?? "\(imageCounts(of: item))\n")
      for line in experiment.targetLayerDescriptions {
        print("\(line)\n")
      }
    }
    print(study.planLines(cores: AvailableCores.count).joined(separator: "\n") + "\n")
    let ofWeights = try study.datasetRecords(from: datasets).flatMap(\.weightWarnings).map(\.text).uniqued()
    let warnings = [study.powerWarning].compactMap(\.self) + study.modelWarnings
    for warning in ofWeights + warnings {
      print("warning: \(warning)\n")
    }
    print("report: \(page.path)")
  }

  /// The number of images per class and split, for synthetic and built-in datasets.
  private func imageCounts(of item: DataReport.Item) -> TextTable {
    let splits = [("training", item.sets.training), ("validation", item.sets.validation), ("test", item.sets.test)]
    let classes = item.source.format.classes
    let rows = splits.map { name, images in
      [name] + classes.indices.map { index in "\(images.classIndices.count { $0 == index })" }
    }
    return TextTable([["images"] + classes] + rows)
  }
}
