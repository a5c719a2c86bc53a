import Downloads
import Files
import Foundation
import Processes
import Terminal

package enum Download {
  /// Downloads a file, and shows the progress.
  package static func file(_ source: String, to target: URL) throws(DownloadError) {
    let progress = ProgressLine()
    defer { progress.update(nil) }
    let download = FileDownload(from: source) { progress.update("Downloading \(source): \($0 / 1_000_000) MB") }
    try download.write(to: target)
  }

  /// Runs a shell script in a directory. Returns whether it succeeded.
  package static func run(_ script: String, in directory: URL) -> Bool {
    let process = try? PipedProcess(["/bin/sh", "-c", "cd \(directory.path.shellWord) && \(script)"])
    return process?.wait() == .exited(0)
  }
}
