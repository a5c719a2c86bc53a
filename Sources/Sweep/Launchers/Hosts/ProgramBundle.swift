import Files
import Foundation
import Processes

/// The executable, named `heatsweep`, and its shared libraries in `lib/`, as they are copied to hosts.
package struct ProgramBundle: Sendable {
  /// The first 32 hex digits of a hash of `fileDigests`. It names the bundle's directory on hosts.
  package let digest: String

  /// The size of all files in bytes.
  package let size: Int

  package let requiredGlibcVersion: String

  /// The CPU architecture as printed by `uname -m`.
  package let architecture: String

  /// The files on this machine, by their path in the bundle.
  package let files: [String: URL]

  /// The BLAKE2b hashes of the files, by their path in the bundle.
  package let fileDigests: [String: String]

  /// The open files, by their path in the bundle. Their contents remain available if an upgrade replaces the files
  /// during a study.
  private let openFiles: [String: FileHandle]

  package static let programName = "heatsweep"

  /// Returns the bundle of the running program, even if its file has been replaced.
  /// - Parameter additionalExecutables: the names of files in the program's directory. Workers need none.
  package static func current(with additionalExecutables: [String] = []) throws -> ProgramBundle {
    // `/proc/self/exe` would not work: the process that lists the libraries would resolve it to its own executable.
    var files = [programName: URL(filePath: "/proc/\(getpid())/exe")]
    for name in additionalExecutables {
      files[name] = URL(filePath: CurrentExecutable.siblingPath(name))
    }
    for executable in files.values {
      for (name, file) in try SharedLibraries.needed(by: executable.path) {
        files["lib/\(name)"] = file
      }
    }
    return try ProgramBundle(files: files)
  }

  package init(files: [String: URL]) throws {
    self.files = files
    openFiles = try files.mapValues { url in
      do {
        return try FileHandle(forReadingFrom: url)
      } catch {
        throw HeatsweepError("\(url.path): cannot read the file to copy it to hosts: \(reason(of: error))")
      }
    }
    let contents = try openFiles.mapValues {
      try Data(contentsOf: URL(filePath: $0.procPath), options: .alwaysMapped)
    }
    fileDigests = contents.mapValues { blake2b($0) }
    let listing = fileDigests.map { "\($0) \($1)\n" }.sorted().joined()
    digest = String(blake2b(Data(listing.utf8)).prefix(32))
    size = contents.values.reduce(0) { $0 + $1.count }
    requiredGlibcVersion = "2.\(contents.values.map(Self.newestGlibcMinorVersion).max() ?? 0)"
    var names = utsname()
    uname(&names)
    architecture = withUnsafeBytes(of: &names.machine) { String(decoding: $0.prefix { $0 != 0 }, as: UTF8.self) }
  }

  /// A shell command that writes a compressed archive of the files to standard output.
  var archiveCommand: String {
    let members = openFiles.sorted { $0.key < $1.key }
    // Use the fastest compression level: on a local network, compression takes longer than the transfer.
    var words = [
      "tar", "--create", "--absolute-names", "--dereference", "--hard-dereference", "--use-compress-program",
      "gzip -1", "--file", "-",
    ]
    for (name, file) in members {
      words += ["--transform", "s|^\(file.procPath)$|\(name)|"]
    }
    words += members.map(\.value.procPath)
    return words.map(\.shellWord).joined(separator: " ")
  }

  /// Returns the minor version of glibc that a program or library requires. As a heuristic, this is the highest one
  /// in any string such as `GLIBC_2.36` in the file.
  private static func newestGlibcMinorVersion(requiredBy file: Data) -> Int {
    let prefix = Array("GLIBC_2.".utf8)
    let asciiDigits = UInt8(ascii: "0")...UInt8(ascii: "9")
    return file.withUnsafeBytes { bytes in
      var newest = 0
      var next = 0
      // `Data.range(of:)` takes about 1 s on these libraries.
      while let start = bytes.baseAddress, next + prefix.count < bytes.count,
        let found = memchr(start + next, Int32(prefix[0]), bytes.count - next - prefix.count)
      {
        let matchStart = start.distance(to: found)
        next = matchStart + 1
        guard memcmp(found, prefix, prefix.count) == 0 else { continue }
        let digits = bytes[(matchStart + prefix.count)...].prefix(3).prefix { asciiDigits.contains($0) }
        newest = max(newest, Int(String(decoding: digits, as: UTF8.self)) ?? 0)
      }
      return newest
    }
  }
}

extension FileHandle {
  /// A path by which other processes can read the file until this process closes it, even if it was deleted.
  fileprivate var procPath: String { "/proc/\(getpid())/fd/\(fileDescriptor)" }
}
