import ArgumentParser
import Cluster
import Foundation
import Launchers
import StudyRuns
import Terminal

/// `heatsweep gpus`: prints the `UsableGPUs` of this machine for a launcher; not for manual use.
struct GPUsCommand: ParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "gpus", abstract: "Test the GPUs of this machine.", shouldDisplay: false)

  @Option var python: String

  func run() throws {
    RemoteScript.restoreLibraryPath()
    // The loader or a driver may have printed half a line.
    writeOutput("\n" + String(decoding: try JSONEncoder().encode(UsableGPUs.test(python: python)), as: UTF8.self))
  }
}
