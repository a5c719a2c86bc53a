import CZeroMQ
import Foundation

/// Waits for several sockets and file descriptors at the same time.
package struct Poller {
  private var items: [zmq_pollitem_t] = []

  /// The sockets, which are retained so that they stay open.
  private var sockets: [Socket] = []

  package init() {}

  package mutating func add(_ socket: Socket) {
    sockets.append(socket)
    items.append(zmq_pollitem_t(socket: socket.handle, fd: 0, events: Int16(ZMQ_POLLIN), revents: 0))
  }

  /// Watches a file descriptor, which is also ready at the end of the file.
  package mutating func add(fileDescriptor: Int32) {
    items.append(zmq_pollitem_t(socket: nil, fd: fileDescriptor, events: Int16(ZMQ_POLLIN | ZMQ_POLLERR), revents: 0))
  }

  /// Whether each item is ready, in the order in which they were added. All are `false` after a timeout or a signal.
  package mutating func wait(milliseconds: Int) throws -> [Bool] {
    for index in items.indices {
      items[index].revents = 0
    }
    if zmq_poll(&items, Int32(items.count), milliseconds) < 0, zmq_errno() != EINTR {
      throw ZeroMQError.last("cannot wait for messages")
    }
    return items.map { $0.revents != 0 }
  }
}

/// Reports events of a socket's connections. Must be used on the socket's thread.
package final class SocketMonitor {
  /// An event of a connection. `descriptor` is the connection's file descriptor.
  package enum Event: Sendable, Equatable {
    /// `address` has no port, and is `nil` if the connection is closed already.
    case accepted(descriptor: Int32, address: String?)

    case handshakeSucceeded, authenticationFailed

    /// The peers use different protocols, or the client expected another server key.
    case protocolError

    /// The peer closed the connection, or there was a timeout.
    case handshakeIncomplete(isClosedByPeer: Bool)

    case disconnected(descriptor: Int32)
  }

  /// The socket that becomes readable when there are events.
  package let socket: Socket

  private let watched: Socket

  /// Starts monitoring a socket, which must not be listening or connected yet.
  package init(_ watched: Socket, in context: Context) throws {
    let endpoint = "inproc://monitor-\(UUID().uuidString)"
    let events =
      ZMQ_EVENT_ACCEPTED | ZMQ_EVENT_DISCONNECTED | ZMQ_EVENT_HANDSHAKE_SUCCEEDED | ZMQ_EVENT_HANDSHAKE_FAILED_AUTH
      | ZMQ_EVENT_HANDSHAKE_FAILED_PROTOCOL | ZMQ_EVENT_HANDSHAKE_FAILED_NO_DETAIL
    guard zmq_socket_monitor(watched.handle, endpoint, events) == 0 else {
      throw ZeroMQError.last("cannot monitor a socket")
    }
    self.watched = watched
    socket = try Socket(.pair, in: context)
    try socket.connect(endpoint)
  }

  deinit {
    zmq_socket_monitor(watched.handle, nil, 0)
  }

  /// Returns the pending events, at most a thousand.
  package func receiveEvents() throws -> [Event] {
    var events: [Event] = []
    for _ in 0..<1000 {
      guard let frames = try socket.receive() else { break }
      if let event = frames.first.flatMap(Self.event) { events.append(event) }
    }
    return events
  }

  /// A frame has a 16-bit event number and a 32-bit value in native byte order.
  private static func event(_ frame: Data) -> Event? {
    guard frame.count == 6 else { return nil }
    let number = Int32(frame.withUnsafeBytes { $0.loadUnaligned(fromByteOffset: 0, as: UInt16.self) })
    let value = frame.withUnsafeBytes { $0.loadUnaligned(fromByteOffset: 2, as: Int32.self) }
    return switch number {
    case ZMQ_EVENT_ACCEPTED: .accepted(descriptor: value, address: address(ofPeerAt: value))
    case ZMQ_EVENT_DISCONNECTED: .disconnected(descriptor: value)
    case ZMQ_EVENT_HANDSHAKE_SUCCEEDED: .handshakeSucceeded
    case ZMQ_EVENT_HANDSHAKE_FAILED_AUTH: .authenticationFailed
    case ZMQ_EVENT_HANDSHAKE_FAILED_PROTOCOL: .protocolError
    case ZMQ_EVENT_HANDSHAKE_FAILED_NO_DETAIL:
      .handshakeIncomplete(isClosedByPeer: value == EPIPE || value == ECONNRESET)
    default: nil
    }
  }

  private static func address(ofPeerAt descriptor: Int32) -> String? {
    var storage = sockaddr_storage()
    var size = socklen_t(MemoryLayout<sockaddr_storage>.size)
    var text = [CChar](repeating: 0, count: Int(NI_MAXHOST))
    let code = withUnsafeMutablePointer(to: &storage) { pointer in
      // `sockaddr_storage` may be accessed as a socket address of any family.
      pointer.withMemoryRebound(to: sockaddr.self, capacity: 1) { address -> Int32 in
        guard getpeername(descriptor, address, &size) == 0 else { return -1 }
        return getnameinfo(address, size, &text, socklen_t(text.count), nil, 0, NI_NUMERICHOST)
      }
    }
    guard code == 0 else { return nil }
    return ZeroMQ.text(of: text)
  }
}
