import Application
import ArgumentParser
import Foundation

/// `heatsweep watchdog`: the process of `CoordinatorWatchdog`; not for manual use.
struct WatchdogCommand: ParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "watchdog", abstract: "Run --on-finish if a detached coordinator dies.", shouldDisplay: false)

  @Argument(help: "Output directory of the study.") var directory: String
  @Argument(help: "Name of the study.") var study: String
  @Argument(help: "Directory in which the command runs.") var hookDirectory: String
  @Argument(help: "Command of --on-finish.") var command: String

  func run() throws {
    let settings = LaunchSettings([.onFinish: [command]], in: hookDirectory)
    try CoordinatorWatchdog.watch(URL(filePath: directory), study: study, settings: settings)
  }
}
