import Coordination
import Files
import Foundation
import Processes

/// The shared libraries that a program needs in addition to the system's C library.
package enum SharedLibraries {
  /// The libraries' paths according to the loader, by the name that it searches for.
  static func needed(by program: String) throws -> [String: URL] {
    // With this variable, the loader lists the libraries and exits. `ldd` prints the same, but does not follow a link
    // such as `/proc/PID/exe` to find `$ORIGIN`, the directory in which packages have their libraries.
    let process = try PipedProcess(["/usr/bin/env", "LD_TRACE_LOADED_OBJECTS=1", program])
    guard process.wait() == .exited(0) else {
      throw HeatsweepError("cannot find the program's libraries: \(program): \(process.errorText.firstLine)")
    }
    return try parse(process.outputText)
  }

  /// Parses lines such as `libzmq.so.5 => /lib/libzmq.so.5 (0x00007f0f19cea000)`.
  package static func parse(_ text: String) throws -> [String: URL] {
    // Libraries of glibc work only with the loader of the same version, so each host must use its own libraries.
    let glibcLibrary = /^(ld-linux|lib(c|m|mvec|pthread|dl|rt|resolv|util|anl|nsl|thread_db|nss_files|nss_dns))(\.so|-)/
    var libraries: [String: URL] = [:]
    for line in text.split(whereSeparator: \.isNewline) {
      // The loader and the kernel's vDSO have no arrow. Paths may contain spaces.
      guard let match = line.wholeMatch(of: /\s*(?<name>\S+) => (?<path>[^ ].*?)(?: \(0x[0-9a-f]+\))?/),
        !match.name.contains(glibcLibrary)
      else { continue }
      guard match.path.hasPrefix("/") else {
        throw HeatsweepError("\(match.name): missing library, which the program needs")
      }
      libraries[String(match.name)] = URL(filePath: String(match.path))
    }
    return libraries
  }
}
