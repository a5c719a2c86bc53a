import Foundation

/// Exchanges messages and raw bytes with another process through a pair of pipes, such as those of `kubectl exec`.
///
/// A message is JSON, after its length in eight hexadecimal digits. Any number of heartbeats may precede it.
package struct PipeConnection {
  package enum Failure: Error, Equatable, CustomStringConvertible {
    case closed, timedOut, corrupted
    case systemCall(String, errno: Int32)

    package var description: String {
      switch self {
      case .closed: "the connection was closed"
      case .timedOut: "no answer for \(KubernetesTiming.idleTimeout.components.seconds) s"
      case .corrupted: "the data was corrupted in transit"
      case .systemCall(let name, let code): "\(name) failed: \(String(cString: strerror(code)))"
      }
    }
  }

  /// 256 MiB, enough for a list of a million files. It limits the memory that a peer can make this process allocate.
  private static let maxMessageBytes = 1 << 28

  /// The default capacity of a pipe on Linux.
  private static let bufferBytes = 65_536

  private static let cancellationCheckMilliseconds: Int32 = 100
  private static let heartbeat = Data(" ".utf8)

  private let input: Int32
  private let output: Int32
  private let checkCancellation: () throws -> Void

  /// Makes the descriptors non-blocking, permanently. The caller keeps them open, and must ignore SIGPIPE to survive a
  /// write to a closed pipe.
  /// - Parameter checkCancellation: called while waiting for the peer; it throws to cancel the operation.
  init(input: Int32, output: Int32, checkCancellation: @escaping () throws -> Void) throws {
    self.input = input
    self.output = output
    self.checkCancellation = checkCancellation
    for descriptor in [input, output] {
      let flags = fcntl(descriptor, F_GETFL)
      guard flags >= 0, fcntl(descriptor, F_SETFL, flags | O_NONBLOCK) == 0 else {
        throw Failure.systemCall("fcntl", errno: errno)
      }
    }
  }

  /// Keeps the peer from timing out. Call only while it is in `readMessage`, which discards heartbeats.
  func writeHeartbeat() throws {
    try write(Self.heartbeat)
  }

  func write(message: some Encodable) throws {
    let json = try JSONEncoder().encode(message)
    try write(Data(String(format: "%08x", json.count).utf8) + json)
  }

  func readMessage<Message: Decodable>(_: Message.Type) throws -> Message {
    var first = Self.heartbeat
    while first == Self.heartbeat {
      first = try read(count: 1)
    }
    let digits = String(decoding: try first + read(count: 7), as: UTF8.self)
    guard let count = UInt32(digits, radix: 16), count <= Self.maxMessageBytes else { throw Failure.corrupted }
    let json = try read(count: Int(count))
    guard let message = try? JSONDecoder().decode(Message.self, from: json) else { throw Failure.corrupted }
    return message
  }

  func write(_ bytes: Data) throws {
    var rest = bytes
    while !rest.isEmpty {
      let count = try retry("write", on: output, until: POLLOUT) {
        rest.withUnsafeBytes { Glibc.write(output, $0.baseAddress, $0.count) }
      }
      rest = rest.dropFirst(count)
    }
  }

  /// Reads exactly `count` bytes.
  func read(count: Int) throws -> Data {
    var bytes = Data()
    var buffer = [UInt8](repeating: 0, count: min(count, Self.bufferBytes))
    while bytes.count < count {
      let limit = min(buffer.count, count - bytes.count)
      let received = try retry("read", on: input, until: POLLIN) { Glibc.read(input, &buffer, limit) }
      bytes.append(buffer, count: received)
    }
    return bytes
  }

  /// Repeats a non-blocking system call until it has transferred some bytes, and returns their number.
  private func retry(_ name: String, on descriptor: Int32, until event: Int32, _ call: () -> Int) throws -> Int {
    let deadline = ContinuousClock.now + KubernetesTiming.idleTimeout
    while true {
      let count = call()
      let code = errno
      if count > 0 { return count }
      if count == 0 || code == EPIPE { throw Failure.closed }
      guard code == EAGAIN || code == EINTR else { throw Failure.systemCall(name, errno: code) }
      guard .now < deadline else { throw Failure.timedOut }
      try checkCancellation()
      var request = pollfd(fd: descriptor, events: Int16(event), revents: 0)
      let readyCount = poll(&request, 1, Self.cancellationCheckMilliseconds)
      guard readyCount >= 0 || errno == EINTR else { throw Failure.systemCall("poll", errno: errno) }
    }
  }
}
