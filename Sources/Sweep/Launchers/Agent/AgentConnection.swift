import Foundation

/// The standard input and output of a `HostAgent`, which lead to the coordinator through ssh.
///
/// Writing never blocks, since ssh may take many minutes to notice a network failure, and the host's rules must hold
/// in the meantime.
struct AgentConnection {
  /// The number of unsent bytes at which the connection counts as lost.
  private static let maxUnsentBytes = 4 << 20

  /// The silence after which the connection counts as lost.
  private static let maxSilence = AgentCommand.heartbeatInterval * 6

  private var lastInput = ContinuousClock.now
  private var input = LineBuffer(maxLineLength: 4 << 20)
  private var unsent = Data()
  private(set) var isOpen = true

  /// Whether more can be sent now, so that logs do not pile up.
  var isWritable: Bool { isOpen && unsent.isEmpty }

  var hasUnsentReports: Bool { isOpen && !unsent.isEmpty }

  init() {
    _ = fcntl(STDOUT_FILENO, F_SETFL, fcntl(STDOUT_FILENO, F_GETFL) | O_NONBLOCK)
  }

  /// Appends the result of one `read` to the input. It blocks unless there is some.
  mutating func receive() throws {
    var chunk = [UInt8](repeating: 0, count: 65_536)
    let count = read(STDIN_FILENO, &chunk, chunk.count)
    lastInput = .now
    if count > 0 { return try input.append(chunk[..<count]) }
    if count == 0 || (errno != EINTR && errno != EAGAIN) { close() }
  }

  mutating func closeIfSilent() {
    if isOpen, .now - lastInput > Self.maxSilence { close() }
  }

  /// Returns the next line that was received, also after the connection was closed.
  mutating func nextLine() throws -> Data? {
    try input.next()
  }

  mutating func send(_ report: AgentReport) {
    guard isOpen, let line = try? JSONEncoder().encode(report) else { return }
    unsent += line + Data("\n".utf8)
    flush()
  }

  /// Writes as much as the pipe takes.
  mutating func flush() {
    guard hasUnsentReports else { return }
    // The pointer is used only during the call.
    let count = unsent.withUnsafeBytes { write(STDOUT_FILENO, $0.baseAddress, $0.count) }
    let isBroken = count < 0 && errno != EINTR && errno != EAGAIN
    unsent = Data(unsent.dropFirst(max(count, 0)))
    if isBroken || unsent.count > Self.maxUnsentBytes { close() }
  }

  /// Gives up all three streams, so that the ssh session can end while this process goes on.
  private mutating func close() {
    isOpen = false
    let null = open("/dev/null", O_RDWR)
    for descriptor in [STDIN_FILENO, STDOUT_FILENO, STDERR_FILENO] {
      dup2(null, descriptor)
    }
    Glibc.close(null)
  }
}
