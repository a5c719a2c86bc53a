import Application
import ArgumentParser
import Foundation
import StudyRuns
import Terminal

/// `heatsweep locate-report`: gives the Python package current tables, without changing the output directory.
struct LocateReportCommand: ParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "locate-report", abstract: "Print which folder has the current report.", shouldDisplay: false)

  @OptionGroup var results: ResultsArgument

  @Option(help: "The folder for a new report, if that of the study is outdated.") var scratch: String

  func run() throws {
    _ = try StatusReader(directory: results.url).statusAfterFetchingResults()
    let scratch = URL(filePath: scratch)
    let folder = try StudyDirectory.currentReportFolder(of: results.url, scratch: scratch)
    writeOutput(folder == scratch ? "scratch" : "output")
  }
}
