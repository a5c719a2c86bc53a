import Application
import ArgumentParser

struct CancelCommand: ParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "cancel", abstract: "Cancel unfinished trials of a study.",
    discussion: """
      The other trials continue. The report names the cancelled ones, and its comparisons exclude the trials in other \
      arms that are paired with a cancelled one. Trials stay cancelled when the study is resumed; 'heatsweep run \
      DIRECTORY --retry ID' continues them.

      Examples: heatsweep cancel results size-paper-07
                heatsweep cancel results --arm paper
      """)

  @OptionGroup var results: ResultsArgument

  @Argument(help: .value("trial", "IDs or numbers of trials, as in results.csv.")) var trials: [String] = []

  @Option(help: .value("name", "Cancel all unfinished trials of this arm.")) var arm: String?

  func validate() throws {
    guard trials.isEmpty != (arm == nil) else { throw ValidationError("expected either trials or --arm") }
  }

  func run() throws {
    let cancellation = arm.map(TrialCancellation.arm) ?? .trials(trials)
    try cancellation.apply(in: results.url)
  }
}
