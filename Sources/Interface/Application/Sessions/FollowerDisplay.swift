import Cluster
import Coordination
import Foundation
import Launchers
import Terminal

/// Shows a study whose coordinator runs elsewhere: the new lines of its log and its queue, above its progress.
struct FollowerDisplay {
  private let progress = ProgressLine()
  private var log: LogReader
  private var queueLines: [String] = []

  init(directory: URL) {
    log = LogReader(path: StudyLogs(of: directory).studyPath)
    _ = log.newBytes()
  }

  /// - Parameter status: `nil` if the coordinator does not answer.
  mutating func show(_ queue: BatchQueue, _ status: StudyStatus?) {
    showNew(queue.lines)
    showLog()
    progress.update(status.flatMap { $0.isRunning ? $0.summaryLine : nil })
  }

  /// Shows why the results could not be fetched.
  mutating func show(_ error: KubernetesError) {
    showNew(["Kubernetes: cannot fetch the results yet: \(error.reason); retrying"])
  }

  private mutating func showNew(_ lines: [String]) {
    for line in lines where !queueLines.contains(line) {
      progress.print(line)
    }
    queueLines = lines
  }

  mutating func showLog() {
    for line in String(decoding: log.newBytes() ?? Data(), as: UTF8.self).split(separator: "\n") {
      progress.print(String(line.trimmingPrefix(/[\d-]{10} [\d:]{8}\s/)).firstLine)
    }
  }

  func clear() {
    progress.update(nil)
  }
}
