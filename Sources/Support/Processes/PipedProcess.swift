import Foundation
import Glibc

/// A child process with nonblocking pipes for its standard streams. It is killed when the object is released.
package final class PipedProcess {
  package let pid: pid_t
  package let input: FileHandle
  package let output: FileHandle
  private let errors: FileHandle
  private var unwritten = Data()
  private var outputBytes = Data()
  private var errorBytes = Data()

  /// The exit status; `nil` until the process has exited and all its output was read. Updated by `read`.
  package private(set) var exitStatus: ExitStatus?

  /// Whether releasing the object waits for the killed process, which may hang if its file system does.
  package var isReapedOnRelease = true

  /// The last 64 KB of the standard output.
  package var outputText: String { String(decoding: outputBytes, as: UTF8.self) }

  /// The last 8 KB of the standard error.
  package var errorText: String { String(decoding: errorBytes, as: UTF8.self) }

  /// See `ChildProcess.spawn` for the parameters. In a new session, the process has no terminal to ask questions on.
  package init(_ command: [String], environment: [String: String] = [:], startsNewSession: Bool = false) throws {
    let pipes = try (0..<3).map { _ in try makePipe(isBlocking: true) }
    let childEnds = (input: pipes[0].readEnd, output: pipes[1].writeEnd, errors: pipes[2].writeEnd)
    defer {
      for end in [childEnds.input, childEnds.output, childEnds.errors] {
        close(end)
      }
    }
    let parentEnds = [pipes[0].writeEnd, pipes[1].readEnd, pipes[2].readEnd].map {
      // Only the ends of this process do not block: ssh expects blocking pipes.
      _ = fcntl($0, F_SETFL, O_NONBLOCK)
      return FileHandle(fileDescriptor: $0, closeOnDealloc: true)
    }
    input = parentEnds[0]
    output = parentEnds[1]
    errors = parentEnds[2]
    pid = try ChildProcess.spawn(
      command: command, streams: childEnds, environment: environment, startsNewSession: startsNewSession)
  }

  deinit {
    guard exitStatus == nil else { return }
    kill()
    if isReapedOnRelease { waitpid(pid, nil, 0) }
  }

  /// Writes as much input as possible without blocking. The next call writes the rest.
  package func write(_ bytes: Data = Data()) {
    unwritten.append(bytes)
    let count = unwritten.withUnsafeBytes { Glibc.write(input.fileDescriptor, $0.baseAddress, $0.count) }
    if count > 0 { unwritten = Data(unwritten.dropFirst(count)) }
  }

  /// Returns the output since the last call.
  package func read() -> Data {
    // The exit status is checked before reading: after the process has exited, one read returns everything that is left
    // in a pipe.
    exitStatus = exitStatus ?? ChildProcess.exitStatus(of: pid)
    errorBytes = Data((errorBytes + Self.readChunk(errors)).suffix(8192))
    let bytes = Self.readChunk(output)
    outputBytes = Data((outputBytes + bytes).suffix(65_536))
    return bytes
  }

  /// Waits until the process has exited.
  @discardableResult package func wait() -> ExitStatus {
    while true {
      _ = read()
      if let exitStatus { return exitStatus }
      usleep(5_000)
    }
  }

  /// Kills the process and its children: ssh starts another process for a connection through a jump host.
  package func kill() {
    if exitStatus == nil { Glibc.kill(-pid, SIGKILL) }
  }

  private static func readChunk(_ file: FileHandle) -> Data {
    var bytes = [UInt8](repeating: 0, count: 65_536)
    let count = Glibc.read(file.fileDescriptor, &bytes, bytes.count)
    return Data(bytes.prefix(max(0, count)))
  }
}
