import Application
import ArgumentParser
import Cluster
import Documents
import Files
import Foundation
import Launchers
import Logging
import StudyRuns
import Terminal

struct ListCommand: ParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "list", abstract: "List your studies on this machine and on Kubernetes, running ones first.",
    discussion: """
      For Kubernetes, it asks the namespaces to which you have submitted studies, and the current one. So it also \
      shows a study whose output directory is lost, which 'heatsweep remove' deletes.
      """)

  @Flag(help: "Print JSON.") var json = false

  // See `StatusLookup`.
  @Option(help: .hidden) var statusOf: String?

  private struct Entry: JSONEncodable {
    var directory: String

    /// `nil` if the directory is not on this machine.
    var status: StudyStatus?

    var kubernetes: KubernetesInventory.Entry?
  }

  func run() throws {
    if let statusOf {
      try StatusLookup.answer(for: URL(filePath: statusOf))
      return
    }
    let entries = try entries()
    if json {
      print(String(decoding: try entries.json(isPretty: true), as: UTF8.self))
      return
    }
    guard !entries.isEmpty else {
      Logger.console.info("no studies; start one with 'heatsweep run'")
      return
    }
    print([studyTable(entries), clusterTable(entries)].compactMap(\.self).joined(separator: "\n\n"))
  }

  private func entries() throws -> [Entry] {
    var submitted = KubernetesInventory().entries()
    // A study may have been submitted from another machine that shares its directory.
    let paths = (StudyRegistry().directories.map(\.path) + submitted.map(\.directory)).uniqued()
    let all = try StatusLookup.all(of: paths.map { URL(filePath: $0) }).compactMap { lookup -> Entry? in
      do {
        guard let status = try lookup.status() else { return nil }
        let name = (try? KubernetesJobs(directory: lookup.directory).submission)?.name
        let submission = submitted.firstIndex { $0.submission.name == name }.map { submitted.remove(at: $0) }
        return Entry(directory: lookup.directory.path, status: status, kubernetes: submission)
      } catch {
        Logger.console.warning("\(error)")
        return nil
      }
    }
    return all.filter { $0.status?.isUnderway == true } + all.filter { $0.status?.isUnderway == false }
      + submitted.map { Entry(directory: $0.directory, kubernetes: $0) }
  }

  private func studyTable(_ entries: [Entry]) -> String? {
    let rows = entries.compactMap { entry -> [String]? in
      guard let status = entry.status else { return nil }
      let left = status.isRunning ? status.secondsLeft?.formattedDuration ?? "unknown" : ""
      return [
        status.study, status.state.rawValue, status.trials.fraction + status.trials.losses, left, entry.directory,
      ]
    }
    guard !rows.isEmpty else { return nil }
    return "\(TextTable([["study", "state", "trials", "left", "directory"]] + rows, textColumns: .max))"
  }

  private func clusterTable(_ entries: [Entry]) -> String? {
    let rows = entries.compactMap { entry -> [String]? in
      guard let found = entry.kubernetes else { return nil }
      let kubectl = found.submission.kubectl
      let directory = entry.directory + (entry.status == nil ? " (moved or deleted)" : "")
      return [found.submission.name, found.state.rawValue, kubectl.context, kubectl.namespace, directory]
    }
    guard !rows.isEmpty else { return nil }
    return """
      \(TextTable([["on Kubernetes", "jobs", "context", "namespace", "directory"]] + rows, textColumns: .max))
      to fetch one that has ended, run: heatsweep status DIRECTORY; to delete one unfetched: heatsweep remove NAME
      """
  }
}
