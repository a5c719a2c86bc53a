import Files
import Foundation

/// A command for a running coordinator.
package enum ControlRequest: Codable, Sendable, Equatable {
  /// Workers save checkpoints and exit.
  case stop

  /// No more trials start, and the study stops when the running ones are finished.
  case stopAfterRunningTrials

  case cancel(trialIDs: [String])
}

/// Passes requests to a coordinator as files in its output directory, so that they need no connection and no key. Only
/// files of the directory's owner count.
package struct StudyControl {
  /// A request has stopped the work that follows the last trial.
  package struct Stopped: Error {}

  private struct Envelope: Codable {
    /// The ID of the coordinator's process. Later coordinators ignore the request.
    var process: pid_t

    var request: ControlRequest
  }

  private static let prefix = ".request-"
  private static let maxBytes = 16 << 20

  private let directory: URL

  package init(directory: URL) {
    self.directory = directory
  }

  /// Throws `HeatsweepError` unless the directory belongs to the user of this process.
  package func requireOwner() throws {
    guard let owner, owner != geteuid() else { return }
    let name = userName(of: owner)
    throw HeatsweepError("\(directory.path): belongs to \(name); only its owner can control the study")
  }

  /// Waits until the coordinator has stored the effects of the request. Returns `false` if no coordinator is running,
  /// or if it has ended before.
  package func send(_ request: ControlRequest) throws -> Bool {
    try requireOwner()
    guard let process = StudyStore.lockHolder(directory) else { return false }
    let path = directory.appending(path: Self.prefix + UUID().uuidString).path
    try DurableFile.write(JSONEncoder().encode(Envelope(process: process, request: request)), to: path)
    defer { unlink(path) }
    while FileManager.default.fileExists(atPath: path), StudyStore.lockHolder(directory) == process {
      usleep(20_000)
    }
    return !FileManager.default.fileExists(atPath: path)
  }

  /// The requests for this process, which removes their files when it has stored their effects.
  package func receive() -> [(path: String, request: ControlRequest)] {
    let names = (try? FileManager.default.contentsOfDirectory(atPath: directory.path)) ?? []
    return names.filter { $0.hasPrefix(Self.prefix) }.sorted().compactMap { name in
      let path = directory.appending(path: name).path
      guard let envelope = envelope(at: path), envelope.process == getpid() else { return nil }
      return (path, envelope.request)
    }
  }

  /// Answers the requests for a process that has no trials left.
  /// - Throws: `Stopped` if one of them stops the study.
  package func heedStop() throws {
    for (path, request) in receive() {
      unlink(path)
      if request == .stop || request == .stopAfterRunningTrials { throw Stopped() }
    }
  }

  private var owner: uid_t? { directory.fileStatus?.st_uid }

  /// Returns the request in a file; `nil` unless the path is a valid file of the directory's owner.
  private func envelope(at path: String) -> Envelope? {
    // Others who can write to the directory may have created a link or a named pipe.
    let descriptor = open(path, O_RDONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK)
    guard descriptor >= 0 else { return nil }
    let file = FileHandle(fileDescriptor: descriptor, closeOnDealloc: true)
    var status = stat()
    guard fstat(descriptor, &status) == 0, status.st_mode & S_IFMT == S_IFREG, status.st_uid == owner,
      let bytes = try? file.read(upToCount: Self.maxBytes)
    else { return nil }
    return try? JSONDecoder().decode(Envelope.self, from: bytes)
  }
}
