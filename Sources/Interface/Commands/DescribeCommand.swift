import ArgumentParser
import Files
import Foundation
import StudyRuns
import Terminal

/// `heatsweep describe`: prints a `StudyDescription` as JSON, for the Python package.
struct DescribeCommand: ParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "describe", abstract: "Print the columns, and the trials with a result.", shouldDisplay: false)

  @OptionGroup var results: ResultsArgument

  func run() throws {
    let description = StudyDescription(try StudyDirectory(results.url))
    writeOutput(String(decoding: try JSONEncoder.stable.encode(description), as: UTF8.self))
  }
}
