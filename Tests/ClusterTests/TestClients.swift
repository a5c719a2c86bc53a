import Cluster
import Coordination
import Foundation
import Glibc
import Processes
import TestKit
import Testing
import ZeroMQ

/// A worker controlled by a test. It sends no heartbeats by itself.
final class ScriptedWorker {
  private let name: String
  private let socket: Socket
  private var poller = Poller()
  private var request = 1

  /// Connects and registers.
  init(_ name: String, _ endpoint: String) throws {
    self.name = name
    var options = Socket.Options()
    options.identity = Data(name.utf8)
    socket = try Socket(.dealer, in: Context(), options: options)
    try socket.connect(endpoint)
    poller.add(socket)
    try register()
  }

  /// Registers and waits for the welcome.
  func register() throws {
    try send(
      .hello(
        Hello(
          build: "fixture", threads: 1, name: name, host: "h", pid: 1,
          status: WorkerStatus(requestNumber: request, attempt: nil))))
    _ = try wait(for: "a welcome") {
      if case .welcome = $0 {
        true
      } else {
        nil
      }
    }
  }

  /// Requests a trial and waits for it.
  func requestTrial() throws -> TrialAttempt {
    try send(.heartbeat(WorkerStatus(requestNumber: request, attempt: nil)))
    return try wait(for: "a trial") {
      if case .assign(let assignment) = $0 {
        assignment.attempt
      } else {
        nil
      }
    }
  }

  /// Delivers a constant result and waits for the acknowledgement.
  func deliver(_ attempt: TrialAttempt) throws -> Acknowledgement.Status {
    try send(
      .result(
        ResultReport(attempt: attempt, requestNumber: request, digest: "d", kind: .done, payload: Data("p".utf8)))
    )
    return try wait(for: "an acknowledgement") {
      if case .acknowledge(let acknowledgement) = $0 {
        acknowledgement.status
      } else {
        nil
      }
    }
  }

  private func send(_ message: WorkerMessage) throws {
    #expect(try socket.send(MessageCodec.encode(message)) == .sent)
  }

  private func wait<Value>(for description: String, _ match: (CoordinatorMessage) -> Value?) throws -> Value {
    var found: Value?
    try eventually("\(name) receives \(description)") {
      guard try poller.wait(milliseconds: 50)[0], let frames = try socket.receive() else { return false }
      found = match(try MessageCodec.decodeCoordinatorMessage(frames))
      return found != nil
    }
    return try #require(found)
  }
}

/// An authenticated client that can send any messages.
final class FixtureClient {
  let context: Context
  private let endpoint: String
  let socket: Socket

  init(_ network: FixtureNetwork, key: URL, identity: String = UUID().uuidString) throws {
    var options = Socket.Options()
    options.identity = Data(identity.utf8)
    options.security = try WorkerKey(contentsOf: key).security
    context = try Context()
    socket = try Socket(.dealer, in: context, options: options)
    endpoint = network.endpoint
    try socket.connect(endpoint)
  }

  /// Reconnects, as workers do after a timeout.
  func reconnect() throws {
    try socket.disconnect(endpoint)
    try socket.connect(endpoint)
  }

  func send(_ message: WorkerMessage) throws {
    #expect(try socket.send(MessageCodec.encode(message)) == .sent)
  }

  func send(_ frames: [String]) throws {
    #expect(try socket.send(frames.map { Data($0.utf8) }) == .sent)
  }

  /// Waits for a matching message and skips others.
  func wait<Value>(for description: String, _ match: (CoordinatorMessage) -> Value?) throws -> Value {
    var found: Value?
    try eventually("the client receives \(description)") {
      while found == nil, let frames = try socket.receive() {
        found = match(try MessageCodec.decodeCoordinatorMessage(frames))
      }
      return found != nil
    }
    return try #require(found)
  }

  /// Registers and waits for the welcome.
  func register(name: String = "peer", status: WorkerStatus = WorkerStatus(requestNumber: 1, attempt: nil)) throws {
    try send(.hello(Self.hello(name: name, status: status)))
    _ = try wait(for: "a welcome") {
      if case .welcome = $0 {
        true
      } else {
        nil
      }
    }
  }

  /// Waits for the drain message, then signs off.
  func leave() throws {
    _ = try wait(for: "the drain message") {
      if case .drain = $0 {
        true
      } else {
        nil
      }
    }
    try send(.bye(Reason("drained")))
  }

  static func hello(name: String, status: WorkerStatus) -> Hello {
    Hello(build: "fixture", threads: 1, name: name, host: "other", pid: 1, status: status)
  }
}

/// A plain connection to a Unix domain socket.
final class LocalConnection {
  private let descriptor: Int32

  init(_ path: String) throws {
    descriptor = socket(AF_UNIX, Int32(SOCK_STREAM.rawValue), 0)
    var address = sockaddr_un()
    address.sun_family = sa_family_t(AF_UNIX)
    withUnsafeMutableBytes(of: &address.sun_path) { $0.copyBytes(from: path.utf8.prefix($0.count - 1)) }
    let size = socklen_t(MemoryLayout<sockaddr_un>.size)
    // The system accepts addresses of any family through this type.
    let code = withUnsafePointer(to: &address) {
      $0.withMemoryRebound(to: sockaddr.self, capacity: 1) { connect(descriptor, $0, size) }
    }
    guard code == 0 else { throw POSIXError(.ECONNREFUSED) }
  }

  deinit {
    close(descriptor)
  }

  /// Writes without blocking and ignores errors.
  func write(_ bytes: [UInt8]) {
    _ = send(descriptor, bytes, bytes.count, Int32(MSG_NOSIGNAL) | Int32(MSG_DONTWAIT))
  }
}
