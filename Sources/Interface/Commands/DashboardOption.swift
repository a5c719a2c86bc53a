import Application
import ArgumentParser
import Dashboard
import Files
import Foundation
import Logging
import StudyRuns
import Terminal

/// The option `--web` of `heatsweep status`.
struct DashboardOption: ParsableArguments {
  private static let lastAddress = "last"

  @Option(
    defaultAsFlag: lastAddress,
    help: .value(
      "address",
      """
      Serve the dashboard of the study, running or ended, until Ctrl-C: at PORT or ADDRESS:PORT, or else where it was \
      served last, so that its link works again.
      """))
  var web: String?

  var isGiven: Bool { web != nil }

  /// Serves the dashboard until the process is ended.
  func serve(_ directory: URL) throws -> Never {
    let address = try web.flatMap { $0 == Self.lastAddress ? nil : try WebAddress($0) }
    // A directory without a study is reported before anything else.
    guard try !StatusReader(directory: directory).status().isOnKubernetes else {
      throw HeatsweepError("--web: the study is on Kubernetes; until its results are here, use --watch")
    }
    if let files = try PageFiles.existing(for: .study(directory)), let link = files.servedLink(at: address) {
      announce(link)
      Logger.console.info("another command serves it; this one takes over when that ends")
      var isServed = true
      while isServed {
        isServed = files.servedLink(at: address) != nil
        // The last pause lets a process that was killed release its port, too.
        sleep(1)
      }
    }
    let dashboard = try DashboardObserver(at: address, directory: directory)
    defer { dashboard.close() }
    announce(try dashboard.open())
    Logger.console.info("Ctrl-C ends the dashboard, and does not affect the study")
    try dashboard.follow()
  }

  private func announce(_ link: PageLink) {
    // Unlike `print`, this is not buffered.
    try? FileHandle.standardOutput.write(contentsOf: Data("dashboard: \(link.outputText)\n".utf8))
  }
}
