import Application
import ArgumentParser
import DatasetSources
import Foundation

struct CheckCommand: ParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "check", abstract: "Check a study and its datasets without training.",
    discussion: """
      Reads the study file and loads the images of each experiment like a run would. Prints what was read as what, \
      what is not used, and warnings, such as duplicates across splits. Prints the plan: arms, trials, estimated \
      time, memory and disk space. Writes a page with example images and all details, and a table of all \
      images.

      Images are \(ImageFileName.formats) files.

      Examples: heatsweep check study.yaml
                heatsweep check photos
      """)

  @OptionGroup var study: StudyArgument

  @OptionGroup(title: "Options for a folder of images") var folder: FolderOptions

  @Option(help: .value("directory", "Output directory (default: heatsweep-data-NAME)."), completion: .directory)
  var output: String?

  @OptionGroup var cache: CacheOptions

  func run() throws {
    let datasets = cache.settings.makeDatasetStore()
    let file = try study.source.loadOrCreateFile(draft: folder.options, datasets: datasets)
    let loadedStudy = try study.source.load(file, output: nil, datasets: datasets)
    try StudyCheck.run(on: loadedStudy, reportDirectory: output.map { URL(filePath: $0) }, cache: cache.settings)
    try study.source.requireClearReading(in: loadedStudy)
  }
}
