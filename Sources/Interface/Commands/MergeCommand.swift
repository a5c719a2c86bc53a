import Application
import ArgumentParser
import Foundation
import Logging
import StudyRuns

struct MergeCommand: ParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "merge", abstract: "Combine the shards of a study, and write its report.",
    discussion: """
      For machines without a common network: run the same study file with --shard 1/2 on one and --shard 2/2 on the \
      other, and copy the output directories to one place.

      Example: heatsweep merge first second --output results
      """)

  @Argument(help: .value("directory", "Output directories of the shards."), completion: .directory)
  var directories: [String]

  @Option(help: .value("directory", "New output directory."), completion: .directory) var output: String

  func validate() throws {
    guard directories.count >= 2 else { throw ValidationError("expected at least two directories") }
  }

  func run() throws {
    let directory = URL(filePath: output)
    let warnings = try StudyMerge(shards: directories.map { URL(filePath: $0) }).write(to: directory)
    Logger.console.log(level: .warning, lines: warnings)
    StudyRegistry.add(directory)
    try StudyDirectory(directory).printReport()
  }
}
