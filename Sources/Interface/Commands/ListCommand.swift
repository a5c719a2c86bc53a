import Application
import ArgumentParser
import Cluster
import Foundation
import Logging
import Terminal

struct ListCommand: ParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "list", abstract: "List your studies on this machine, Slurm and Kubernetes, running ones first.",
    discussion: """
      For Kubernetes, it queries the namespaces to which you have submitted studies, and that of kubectl's current \
      context. So it also shows studies whose output directory is gone; delete such a study with 'heatsweep remove'.
      """)

  @Flag(help: "Print JSON.") var json = false

  func run() throws {
    let list = try StudyList()
    if json {
      writeOutput(String(decoding: try list.entries.json(isPretty: true), as: UTF8.self))
    } else if list.entries.isEmpty {
      Logger.console.info("no studies; start one with 'heatsweep run'")
    } else {
      writeOutput(list.text)
    }
  }
}

/// `heatsweep probe`: the child process of a `StatusProbe`; not for manual use.
struct ProbeCommand: ParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "probe", abstract: "Print the status of a study for 'heatsweep list'.", shouldDisplay: false)

  @OptionGroup var results: ResultsArgument

  func run() throws {
    try StatusProbe.printStatus(of: results.url)
  }
}
