import ArgumentParser
import Foundation
import Launchers

/// `heatsweep agent`: the process that `run --hosts` runs on a remote host; not for manual use.
struct HostAgentCommand: ParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "agent", abstract: "Manage the workers of a host for 'heatsweep run --hosts'.", shouldDisplay: false)

  func run() throws {
    try HostAgent.awaitConfiguration(directory: URL(filePath: FileManager.default.currentDirectoryPath))?.run()
  }
}
