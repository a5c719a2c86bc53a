import ArgumentParser
import Documents
import Files
import Foundation
import Processes
import Terminal

struct RootCommand: ParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "heatsweep",
    abstract:
      "Train image classifiers with and without mitigations of shortcut learning, and compare them statistically.",
    discussion: """
      Exit codes:
        0    success; a study is complete
        1    error; the study or some of its trials failed
        3    a study is incomplete: trials were cancelled, for example by max_time
        64   invalid command line
        65   the output directory is from a newer heatsweep
        69   the GPU of a worker has failed; restart the worker
        75   a worker lost contact with its coordinator; restart the worker
        130  stopped by Ctrl-C or 'heatsweep stop'; 'heatsweep run DIRECTORY' resumes
      """,
    subcommands: [
      HostAgentCommand.self, BundleCommand.self, SlurmCoordinatorCommand.self, PodCommand.self, ProbeCommand.self,
      WatchdogCommand.self, DescribeCommand.self, LocateReportCommand.self, PredictorCommand.self, GPUsCommand.self,
      IgnoringArmsCommand.self,
    ],
    groupedSubcommands: [
      CommandGroup(
        name: "Training", subcommands: [CheckCommand.self, RunCommand.self, MasksCommand.self, FetchCommand.self]),
      CommandGroup(
        name: "Study management",
        subcommands: [
          ListCommand.self, StatusCommand.self, LogsCommand.self, CancelCommand.self, StopCommand.self,
          RemoveCommand.self,
        ]),
      CommandGroup(name: "Result", subcommands: [ReportCommand.self, CompareCommand.self]),
      CommandGroup(
        name: "Model", subcommands: [PredictCommand.self, TestCommand.self, ExportCommand.self, LayersCommand.self]),
      CommandGroup(name: "Cluster", subcommands: [CoordinatorCommand.self, WorkerCommand.self, KeysCommand.self]),
      CommandGroup(name: "Diagnostic", subcommands: [DoctorCommand.self, ReferenceCommand.self]),
    ])

  @Flag(name: .customLong("version"), help: "Print version and build ID.") var showsVersion = false

  func run() throws {
    guard showsVersion else { throw CleanExit.helpRequest(self) }
    // A coordinator's error about a worker with a different build shows the same prefix of the ID.
    writeOutput("heatsweep \(CurrentExecutable.version), build \(try CurrentExecutable.buildID().prefix(12))")
  }

  /// Returns the message for an unknown command, which ArgumentParser would report as an unexpected argument; `nil` for
  /// known ones.
  static func unknownCommandMessage(_ arguments: [String]) -> String? {
    var commands = configuration.subcommands
    var path = "heatsweep"
    for name in arguments {
      guard !commands.isEmpty, !name.hasPrefix("-"), name != "help" else { return nil }
      let names = commands.map { $0._commandName }
      guard let index = names.firstIndex(of: name) else {
        let isFile = path == "heatsweep" && FileManager.default.fileExists(atPath: name)
        let suggestion =
          isFile
          ? "; did you mean `heatsweep run \(name.shellWord)`?" : SpellingSuggestion.text(for: name, among: names)
        return "\(path): unknown command \(DocumentField.quoted(name))\(suggestion) (see '\(path) --help')"
      }
      path += " \(name)"
      commands = commands[index].configuration.subcommands
    }
    return nil
  }
}
