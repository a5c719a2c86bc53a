import Files
import Foundation

package enum CurrentExecutable {
  package static let version = "5.0.0"

  package static let path: String = {
    let link = try? FileManager.default.destinationOfSymbolicLink(atPath: "/proc/self/exe")
    return link ?? CommandLine.arguments[0]
  }()

  /// A digest of the program: coordinator and workers must be the same build to produce the same results.
  package static func buildID(of program: String? = nil) throws -> String {
    guard let bytes = try? Data(contentsOf: URL(filePath: program ?? "/proc/self/exe"), options: .alwaysMapped) else {
      throw HeatsweepError("\(program ?? path): cannot read the program to identify its build")
    }
    // Hashing the file would take most of the time that a worker needs to start, and linkers usually have done it.
    return ELFFile(bytes: bytes).buildID?.hexDigits ?? blake2b(bytes)
  }

  package static func siblingPath(_ name: String) -> String {
    URL(filePath: path).deletingLastPathComponent().appending(path: name).path
  }

  /// Copies of this program are started from a path in /proc, which gives them another name in lists of processes.
  package static func restoreProcessName() {
    try? Data("heatsweep".utf8).write(to: URL(filePath: "/proc/self/comm"))
  }

  /// The command line of this process, quoted for a shell.
  package static var commandLine: String { CommandLine.arguments.map(\.shellWord).joined(separator: " ") }
}

/// Raises the limit of open files and connections, usually 1024, to 65,536, or as far as the system allows. Returns it.
package func raiseOpenFileLimit() -> Int {
  var limit = rlimit()
  getrlimit(__rlimit_resource_t(RLIMIT_NOFILE.rawValue), &limit)
  // Some systems allow a billion, and libraries allocate tables of that size.
  limit.rlim_cur = max(limit.rlim_cur, min(limit.rlim_max, 65_536))
  setrlimit(__rlimit_resource_t(RLIMIT_NOFILE.rawValue), &limit)
  return Int(clamping: limit.rlim_cur)
}
