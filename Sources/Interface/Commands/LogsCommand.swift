import Application
import ArgumentParser

struct LogsCommand: ParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "logs", abstract: "Print the log of a study, or of one of its trials.",
    discussion: """
      The log of a trial has all its attempts, on whichever host they ran.

      Example: heatsweep logs results size-paper-07 --follow
      """)

  @OptionGroup var results: ResultsArgument

  @Argument(help: .value("trial", "ID or number of a trial, as in results.csv.")) var trial: String?

  @Flag(help: "Keep printing new lines until the trial or the study ends.") var follow = false

  func run() throws {
    var printer = try LogPrinter(directory: results.url, trial: trial)
    if follow {
      try printer.follow()
    } else {
      try printer.printCurrent()
    }
  }
}
