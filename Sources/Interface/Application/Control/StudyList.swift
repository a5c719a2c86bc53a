import Cluster
import Documents
import Foundation
import Launchers
import StudyRuns

/// The user's studies on this machine, Slurm and Kubernetes.
package struct StudyList {
  package struct Entry: JSONEncodable {
    let directory: String

    /// `nil` if the directory is not on this machine, or cannot be read.
    let status: StudyStatus?

    /// `nil` unless the study has objects on a Kubernetes cluster.
    let kubernetes: KubernetesInventory.Entry?
  }

  /// The running and queued studies, then the others, and last those on Kubernetes without a readable directory.
  package let entries: [Entry]

  /// Finds the studies. Directories that cannot be read are logged and skipped.
  package init() throws {
    // The studies on Kubernetes whose directory has not been found yet.
    var unmatched = KubernetesInventory().entries()
    // A study may have been submitted from another machine that shares its directory.
    let paths = (StudyRegistry.directories.map(\.path) + unmatched.map(\.directory)).uniqued()
    var readable: [Entry] = []
    for probe in try StatusProbe.run(for: paths.map { URL(filePath: $0) }) {
      guard let status = probe.status() else { continue }
      let name = (try? KubernetesJobs(directory: probe.directory).submission)?.name
      let clusterEntry = unmatched.first { $0.submission.name == name }
      unmatched.removeAll { $0.submission.name == name }
      readable.append(Entry(directory: probe.directory.path, status: status, kubernetes: clusterEntry))
    }
    let missing = unmatched.map { Entry(directory: $0.directory, status: nil, kubernetes: $0) }
    let isActive = { (entry: Entry) in entry.status?.isRunningOrQueued == true }
    entries = readable.filter(isActive) + readable.filter { !isActive($0) } + missing
  }

  /// A table of the directories and a table of the studies on Kubernetes, each unless it is empty.
  package var text: String {
    let directoryRows = entries.compactMap(\.directoryRow)
    let kubernetesRows = entries.compactMap(\.kubernetesRow)
    var tables: [String] = []
    if !directoryRows.isEmpty {
      let header = ["study", "state", "trials", "left", "directory"]
      tables.append(TextTable([header] + directoryRows, textColumns: .max).description)
    }
    if !kubernetesRows.isEmpty {
      let header = ["on Kubernetes", "jobs", "context", "namespace", "directory"]
      tables.append(
        """
        \(TextTable([header] + kubernetesRows, textColumns: .max))
        to download finished results, run: heatsweep status DIRECTORY; to discard them instead: heatsweep remove NAME
        """)
    }
    return tables.joined(separator: "\n\n")
  }
}

extension StudyList.Entry {
  fileprivate var directoryRow: [String]? {
    guard let status else { return nil }
    let timeLeft = status.isRunning ? status.secondsLeft?.formattedDuration ?? "unknown" : ""
    let trials = status.trials.progressText + status.trials.failuresText
    return [status.study, status.state.rawValue, trials, timeLeft, directory]
  }

  fileprivate var kubernetesRow: [String]? {
    guard let kubernetes else { return nil }
    let target = kubernetes.submission.kubectl.target
    let location = status == nil ? "\(directory) (moved or deleted, or unreadable)" : directory
    return [kubernetes.submission.name, kubernetes.state.rawValue, target.context, target.namespace, location]
  }
}
