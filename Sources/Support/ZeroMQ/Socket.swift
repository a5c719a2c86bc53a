import CZeroMQ
import Foundation

/// A libzmq context, which owns the I/O threads. Sockets keep their context alive. Unchecked, since the handle is
/// constant and libzmq documents contexts as thread-safe.
package final class Context: @unchecked Sendable {
  let handle: UnsafeMutableRawPointer

  package init() throws {
    guard let handle = zmq_ctx_new() else { throw ZeroMQError.last("ZeroMQ") }
    self.handle = handle
  }

  deinit {
    zmq_ctx_term(handle)
  }

  package static var libraryVersion: String {
    var major: Int32 = 0
    var minor: Int32 = 0
    var patch: Int32 = 0
    zmq_version(&major, &minor, &patch)
    return "\(major).\(minor).\(patch)"
  }
}

/// A socket with limits for queues and messages. Not sendable, since libzmq's sockets must be used on a single thread.
package final class Socket {
  package enum Kind: Sendable {
    case router, dealer, reply, pair

    var code: Int32 {
      switch self {
      case .router: ZMQ_ROUTER
      case .dealer: ZMQ_DEALER
      case .reply: ZMQ_REP
      case .pair: ZMQ_PAIR
      }
    }
  }

  package struct Options: Sendable {
    /// The maximum number of queued messages per peer and direction.
    package var queueLimit: Int32 = 1000

    /// Peers that send larger frames are disconnected.
    package var maxFrameBytes: Int64 = 16 * 1024 * 1024

    package var maxFrames = 16

    /// Identifies a dealer to its router: 1 to 255 bytes, of which the first is not 0.
    package var identity: Data?

    /// The time in milliseconds after which a connection without a completed handshake is closed.
    package var handshakeTimeout: Int32 = 10_000

    package var security = SocketSecurity.none

    package init() {}
  }

  package enum SendResult: Sendable, Equatable {
    case sent, queueFull

    /// The recipient is not connected.
    case unreachable
  }

  let handle: UnsafeMutableRawPointer
  private let context: Context
  private let maxFrames: Int

  package init(_ kind: Kind, in context: Context, options: Options = Options()) throws {
    guard let handle = zmq_socket(context.handle, kind.code) else { throw ZeroMQError.last("ZeroMQ socket") }
    self.handle = handle
    self.context = context
    maxFrames = options.maxFrames
    try set(ZMQ_SNDHWM, options.queueLimit)
    try set(ZMQ_RCVHWM, options.queueLimit)
    try set(ZMQ_MAXMSGSIZE, options.maxFrameBytes)
    // Times are in milliseconds.
    try set(ZMQ_LINGER, Self.lingerMilliseconds)
    try set(ZMQ_RECONNECT_IVL, Int32(100))
    try set(ZMQ_RECONNECT_IVL_MAX, Int32(5000))
    // TCP keepalives detect a dead connection after 20 s. libzmq 4.3.4 can abort the process with its own heartbeats,
    // if a connection is lost while its messages are unread.
    try set(ZMQ_TCP_KEEPALIVE, Int32(1))
    try set(ZMQ_TCP_KEEPALIVE_IDLE, Int32(5))
    try set(ZMQ_TCP_KEEPALIVE_INTVL, Int32(5))
    try set(ZMQ_TCP_MAXRT, Int32(20_000))
    if kind == .router {
      // Report unknown recipients as an error, and let a peer that reconnects take over its identity.
      try set(ZMQ_ROUTER_MANDATORY, Int32(1))
      try set(ZMQ_ROUTER_HANDOVER, Int32(1))
    }
    try set(ZMQ_HANDSHAKE_IVL, options.handshakeTimeout)
    try secure(options.security)
    if let identity = options.identity {
      let code = identity.withUnsafeBytes { zmq_setsockopt(handle, ZMQ_ROUTING_ID, $0.baseAddress, $0.count) }
      guard code == 0 else { throw ZeroMQError.last("ZeroMQ identity") }
    }
  }

  deinit {
    zmq_close(handle)
  }

  private func secure(_ security: SocketSecurity) throws {
    switch security {
    case .none: return
    case .server(let keys, let domain):
      try Curve.require()
      try set(ZMQ_CURVE_SERVER, Int32(1))
      try set(ZMQ_CURVE_SECRETKEY, keys.secretKey)
      try set(ZMQ_ZAP_DOMAIN, domain)
      try set(Self.enforceDomain, Int32(1))
    case .client(let keys, let serverKey):
      try Curve.require()
      try set(ZMQ_CURVE_SERVERKEY, serverKey)
      try set(ZMQ_CURVE_PUBLICKEY, keys.publicKey)
      try set(ZMQ_CURVE_SECRETKEY, keys.secretKey)
    }
  }

  /// How long unsent messages are kept after the socket is closed.
  private static let lingerMilliseconds: Int32 = 500

  /// ZMQ_ZAP_ENFORCE_DOMAIN, missing in libzmq's stable header: without an `Authenticator`, all clients are rejected.
  private static let enforceDomain: Int32 = 93

  private func set(_ option: Int32, _ text: String) throws {
    guard zmq_setsockopt(handle, option, text, text.utf8.count) == 0 else {
      throw ZeroMQError.last("ZeroMQ socket option \(option)")
    }
  }

  private func set<Value: FixedWidthInteger>(_ option: Int32, _ value: Value) throws {
    var value = value
    guard zmq_setsockopt(handle, option, &value, MemoryLayout<Value>.size) == 0 else {
      throw ZeroMQError.last("ZeroMQ socket option \(option)")
    }
  }

  package func bind(_ endpoint: String) throws {
    guard zmq_bind(handle, endpoint) == 0 else { throw ZeroMQError.last(endpoint) }
  }

  /// Connects to a peer, which may start to listen later.
  package func connect(_ endpoint: String) throws {
    guard zmq_connect(handle, endpoint) == 0 else { throw ZeroMQError.last(endpoint) }
  }

  /// Drops unsent messages. Does nothing if libzmq has closed the connection for good, as after a protocol error.
  package func disconnect(_ endpoint: String) throws {
    // A lingering connection could still reach a router, and take the identity from the connection that replaces it.
    try set(ZMQ_LINGER, Int32(0))
    defer { try? set(ZMQ_LINGER, Self.lingerMilliseconds) }
    guard zmq_disconnect(handle, endpoint) == 0 || zmq_errno() == ENOENT else { throw ZeroMQError.last(endpoint) }
  }

  /// The endpoint that was bound last, with the actual port instead of `*`.
  package var lastEndpoint: String {
    var text = [CChar](repeating: 0, count: 1024)
    var size = text.count
    return zmq_getsockopt(handle, ZMQ_LAST_ENDPOINT, &text, &size) == 0 ? ZeroMQ.text(of: text) : ""
  }

  /// Sends a message without blocking.
  package func send(_ frames: [Data]) throws -> SendResult {
    for (index, frame) in frames.enumerated() {
      let more = index + 1 < frames.count ? ZMQ_SNDMORE : 0
      var sent: Int32
      repeat {
        sent = frame.withUnsafeBytes { zmq_send(handle, $0.baseAddress, $0.count, more | ZMQ_DONTWAIT) }
      } while sent < 0 && zmq_errno() == EINTR
      guard sent < 0 else { continue }
      // Only the first frame can fail, since libzmq accepts either the whole message or nothing.
      switch zmq_errno() {
      case EAGAIN: return .queueFull
      case EHOSTUNREACH: return .unreachable
      default: throw ZeroMQError.last("cannot send a message")
      }
    }
    return .sent
  }

  package func receive() throws -> [Data]? {
    try receiveMessage()?.frames
  }

  /// The next message, without blocking; `nil` if there is none.
  /// - Throws: `ZeroMQError`. After `.oversizedMessage`, the next call returns the next message.
  package func receiveMessage() throws -> ReceivedMessage? {
    var frames: [Data] = []
    var count = 0
    while true {
      var message = zmq_msg_t()
      zmq_msg_init(&message)
      defer { zmq_msg_close(&message) }
      if zmq_msg_recv(&message, handle, ZMQ_DONTWAIT) < 0 {
        switch zmq_errno() {
        case EINTR: continue
        case EAGAIN where count == 0: return nil
        default: throw ZeroMQError.last("cannot receive a message")
        }
      }
      count += 1
      if count <= maxFrames {
        let size = zmq_msg_size(&message)
        frames.append(zmq_msg_data(&message).map { Data(bytes: $0, count: size) } ?? Data())
      }
      guard zmq_msg_more(&message) == 0 else { continue }
      guard count <= maxFrames else {
        throw ZeroMQError(.oversizedMessage, "dropped a message of \(count) frames; at most \(maxFrames) are allowed")
      }
      // The properties come from the last frame: the first one that a router receives is the sender's identity, which
      // may lack them.
      return ReceivedMessage(
        frames: frames, user: property("User-Id", &message), address: property("Peer-Address", &message),
        descriptor: property("__fd", &message).flatMap { Int32($0) })
    }
  }

  private func property(_ name: String, _ message: inout zmq_msg_t) -> String? {
    zmq_msg_gets(&message, name).map { String(cString: $0) }
  }
}

package struct ReceivedMessage: Sendable, Equatable {
  /// The frames of the message, of which there is at least one.
  package let frames: [Data]

  package let user: String?

  /// The address of the peer, without the port; `nil` for local connections.
  package let address: String?

  /// The file descriptor of the connection, which may be closed by now.
  package let descriptor: Int32?

  package var size: Int { frames.reduce(0) { $0 + $1.count } }
}

/// The encryption and authentication of a socket's connections.
package enum SocketSecurity: Sendable {
  /// No encryption, for sockets that only this user can access.
  case none

  /// CURVE for a socket that listens. Without an `Authenticator`, which decides about each client, all are rejected.
  case server(CurveKeyPair, domain: String)

  /// CURVE for a socket that connects to the owner of the public key `serverKey` (Z85).
  case client(CurveKeyPair, serverKey: String)
}
