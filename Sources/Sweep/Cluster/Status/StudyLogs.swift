import Coordination
import Documents
import Foundation

/// The logs of a study and of its trials, in the folder `logs` of the output directory, beside the workers' logs.
package struct StudyLogs: Sendable {
  /// The maximum size of a trial's log, in bytes. Longer logs are not continued, since workers must not fill the
  /// coordinator's disk.
  private static let maxTrialBytes: UInt64 = 4 << 20

  private let outputDirectory: OutputDirectory
  private let directory: URL

  package init(of outputDirectory: URL) {
    self.outputDirectory = OutputDirectory(outputDirectory)
    directory = OutputEntry.logs.url(in: outputDirectory)
  }

  /// The path of the study's log, which contains the lines that a terminal shows.
  package var studyPath: String { directory.appending(path: "study.log").path }

  /// The path of a file with the signal of the last coordinator's crash. It is empty if there was none.
  var crashPath: String { directory.appending(path: ".crash").path }

  /// The path of an empty file that exists while the coordinator cannot save its status there for lack of space.
  var fullDiskPath: String { directory.appending(path: ".full").path }

  package func path(ofTrial id: String) -> String {
    directory.appending(path: "trials/\(id).log").path
  }

  /// Returns the path of one of the logs, after the check of `OutputDirectory`.
  package func checked(_ path: String) throws -> String {
    try outputDirectory.file(OutputEntry.logs.rawValue + path.dropFirst(directory.path.count)).path
  }

  /// The last lines of a trial's log; `nil` if it has none.
  package func tail(ofTrial id: String, maxBytes: Int) -> String? {
    guard id.isSafeFileName, let file = try? FileHandle(forReadingAtPath: checked(path(ofTrial: id))),
      let size = try? file.seekToEnd()
    else { return nil }
    let offset = size - min(size, UInt64(maxBytes))
    try? file.seek(toOffset: offset)
    let bytes = (try? file.readToEnd()) ?? Data()
    let wholeLines = offset > 0 ? bytes.drop { $0 != UInt8(ascii: "\n") }.dropFirst() : bytes
    return String(decoding: wholeLines, as: UTF8.self)
  }

  package func appendToStudy(_ line: String) {
    append(Self.timestamped(line), to: studyPath)
  }

  package func append(_ line: String, toTrial id: String) {
    append(Self.timestamped(line), to: path(ofTrial: id), maxBytes: Self.maxTrialBytes)
  }

  /// Errors are ignored, since logs are not worth stopping a study for.
  package func append(_ bytes: Data, to path: String, maxBytes: UInt64 = 256 << 20) {
    guard let path = try? checked(path) else { return }
    // The output directory itself is not created, since the coordinator has to notice its removal.
    let folder = URL(filePath: path).deletingLastPathComponent()
    if folder.lastPathComponent != OutputEntry.logs.rawValue { mkdir(folder.deletingLastPathComponent().path, 0o755) }
    mkdir(folder.path, 0o755)
    let descriptor = open(path, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0o644)
    guard descriptor >= 0 else { return }
    let file = FileHandle(fileDescriptor: descriptor, closeOnDealloc: true)
    guard let size = try? file.seekToEnd(), size < maxBytes else { return }
    try? file.write(contentsOf: bytes)
  }

  /// Returns the line with the date and time in the local time zone.
  private static func timestamped(_ line: String) -> Data {
    Data("\(localTime(time(nil), format: "%F %T")) \(line.safeForTerminal)\n".utf8)
  }
}
