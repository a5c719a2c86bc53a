import Foundation

/// Finds and kills the processes that a test has started, also those that have left their parents.
package enum ProcessList {
  /// The processes whose environment has a `TMPDIR` in this directory.
  package static func all(usingTemporaryDirectory directory: URL) -> [pid_t] {
    all(whose: "environ", contains: "TMPDIR=\(directory.path)")
  }

  /// - Parameter file: in the folder of a process in `/proc`, such as `cmdline`, whose words end with `\0`.
  package static func all(whose file: String, contains text: String) -> [pid_t] {
    let names = (try? FileManager.default.contentsOfDirectory(atPath: "/proc")) ?? []
    return names.compactMap { pid_t($0) }.filter { process in
      let bytes = try? FileHandle(forReadingAtPath: "/proc/\(process)/\(file)")?.readToEnd()
      return bytes?.range(of: Data(text.utf8)) != nil
    }
  }

  /// Kills the processes that use a temporary directory, and removes it once they can no longer write into it.
  package static func removeTemporaryDirectory(_ directory: URL) {
    for _ in 0..<500 {
      let processes = all(usingTemporaryDirectory: directory)
      guard !processes.isEmpty else { break }
      for process in processes {
        kill(process, SIGKILL)
      }
      usleep(10_000)
    }
    try? FileManager.default.removeItem(at: directory)
  }
}
