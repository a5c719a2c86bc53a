import CMicroHTTPD
import Foundation

/// Answers an HTTP request. After a request for the event stream, sends events, each only after the previous
/// one was written to the socket.
final class ClientConnection {
  private enum Stage {
    case awaitingRequest, sendingResponse, sendingEvent

    /// The stream has nothing to send, and is suspended in libmicrohttpd.
    case awaitingEvent

    /// The response is sent, and the client has yet to close the connection.
    case lingering

    case closed
  }

  private static let requestTimeout = Duration.seconds(10)

  /// The time that a client has for reading a response or an event.
  private static let readingTimeout = Duration.seconds(60)

  /// The time that a client has for closing the connection after the response.
  private static let closingTimeout = Duration.seconds(30)

  /// The interval between heartbeats. They are sent if there are no events, so that both sides notice a lost
  /// connection.
  private static let heartbeatInterval = Duration.seconds(10)

  /// The connection in libmicrohttpd, which is valid until `linger` is called.
  private let handle: OpaquePointer

  private var socket: Int32
  private let hub: DashboardHub
  private var stage = Stage.awaitingRequest

  /// The `DashboardHub.updateNumber` of the client's state; `nil` if it has none yet.
  private var sentUpdate: Int?

  private var unsentBytes = Data()

  /// The request, which the callbacks of libmicrohttpd fill in.
  var request = HTTPRequest(method: "", target: "")

  /// The time of the next heartbeat, or the time limit for the client's next action.
  private(set) var deadline = SuspendingClock.now + requestTimeout

  /// Whether the client has sent an allowed request.
  private(set) var hasAccess = false

  init(_ handle: OpaquePointer, hub: DashboardHub) {
    self.handle = handle
    self.hub = hub
    socket = heatsweep_mhd_socket(handle)
  }

  static func owner(of handle: OpaquePointer?) -> ClientConnection {
    // `ServerLoop` retains the connection in this context for as long as the handle is valid.
    Unmanaged.fromOpaque(heatsweep_mhd_socket_context(handle)).takeUnretainedValue()
  }

  var isStreaming: Bool { stage == .sendingEvent || stage == .awaitingEvent }

  var isWriting: Bool { stage == .sendingResponse || stage == .sendingEvent }

  /// The socket, or `nil` if libmicrohttpd itself notices that the client leaves.
  var watchedSocket: Int32? { isStreaming || stage == .lingering ? socket : nil }

  /// Closes the connection if the client has left or is late, and continues a stream that has something to send.
  func advance() {
    if let watchedSocket {
      // Anything that is sent after the request is discarded, for which `MSG_TRUNC` needs no buffer.
      let count = recv(watchedSocket, nil, 1 << 20, Int32(MSG_TRUNC | MSG_DONTWAIT))
      if count == 0 || (count < 0 && errno != EAGAIN) { return close() }
    }
    let isDue = deadline <= .now
    if stage == .awaitingEvent, isDue || sentUpdate != hub.updateNumber {
      startEvent()
      MHD_resume_connection(handle)
    } else if isDue {
      close()
    }
  }

  func close() {
    guard stage != .closed else { return }
    // If libmicrohttpd still owns the socket, it closes it when reading or writing fails.
    shutdown(socket, Int32(SHUT_RDWR))
    if stage == .awaitingEvent { MHD_resume_connection(handle) }
    if stage == .lingering { Glibc.close(socket) }
    stage = .closed
    hub.remove(self)
  }

  /// Keeps a copy of the socket that libmicrohttpd is about to close. Closing a socket with unread input would reset
  /// the connection before the client has read the response.
  func linger() {
    guard stage == .awaitingRequest || stage == .sendingResponse else { return close() }
    socket = fcntl(socket, F_DUPFD_CLOEXEC, 0)
    enter(.lingering, for: socket < 0 ? .zero : Self.closingTimeout)
  }

  private func enter(_ stage: Stage, for duration: Duration) {
    self.stage = stage
    deadline = .now + duration
  }

  // MARK: Input

  /// Queues the response once the head of the request is complete.
  func handleRequest(method: String) -> MHD_Result {
    guard stage == .awaitingRequest else { return .NO }
    request.method = method
    // The callback's context is the handle.
    let addHeader: MHD_KeyValueIterator = { handle, _, name, value in
      guard let name, let value else { return .YES }
      let connection = ClientConnection.owner(of: OpaquePointer(handle))
      connection.request.headers[String(cString: name).lowercased(), default: []].append(String(cString: value))
      return .YES
    }
    MHD_get_connection_values(handle, .HEADER_KIND, addHeader, UnsafeMutableRawPointer(handle))
    do {
      return send(try response())
    } catch let error where error.status == 401 && request.headers["accept"]?.first?.hasPrefix("text/html") == true {
      return send(DashboardHub.lockedPage(saying: error.reason))
    } catch {
      return send(.plainText(error.status, error.reason))
    }
  }

  private func response() throws(HTTPError) -> HTTPResponse {
    // The page never sends a body.
    guard !request.hasBody else { throw HTTPError(status: 413, reason: "request bodies are not supported") }
    guard let rules = hub.rules else { return .notReady }
    let path = try rules.authorize(request)
    guard hub.hasRoom else {
      throw HTTPError(status: 503, reason: "too many connections; close another page of this study")
    }
    hasAccess = true
    // This is a stream of server-sent events (WHATWG HTML, section 9.2).
    if path == "/api/events", hub.page == nil { return HTTPResponse(status: 200, contentType: "text/event-stream") }
    return request.method == "POST" ? try hub.change(request.target) : hub.response(path: path)
  }

  // MARK: Output

  private func send(_ response: HTTPResponse) -> MHD_Result {
    enter(response.body == nil ? .sendingEvent : .sendingResponse, for: Self.readingTimeout)
    unsentBytes = response.body ?? Data()
    hub.viewersChanged()
    // The callback's context is the handle, and its buffer is valid during the call.
    let read: MHD_ContentReaderCallback = { handle, _, buffer, capacity in
      ClientConnection.owner(of: OpaquePointer(handle)).fill(.init(start: buffer, count: capacity))
    }
    // The largest size stands for an unknown one.
    let size = response.body.map { UInt64($0.count) } ?? .max
    let context = UnsafeMutableRawPointer(handle)
    guard let message = MHD_create_response_from_callback(size, 64 << 10, read, context, nil) else { return .NO }
    defer { MHD_destroy_response(message) }
    heatsweep_mhd_close_after(message)
    for (name, value) in response.allHeaders {
      guard MHD_add_response_header(message, name, value) == .YES else { return .NO }
    }
    return MHD_queue_response(handle, UInt32(response.status), message)
  }

  /// Copies the next bytes of the body, and returns their number. All earlier ones have been written to the socket, so
  /// a slow client skips states.
  private func fill(_ buffer: UnsafeMutableRawBufferPointer) -> Int {
    if unsentBytes.isEmpty {
      // This is `MHD_CONTENT_READER_END_OF_STREAM`, which Swift cannot import.
      guard isStreaming else { return -1 }
      guard sentUpdate != hub.updateNumber else {
        enter(.awaitingEvent, for: Self.heartbeatInterval)
        MHD_suspend_connection(handle)
        return 0
      }
      startEvent()
    }
    let count = unsentBytes.copyBytes(to: buffer, count: min(buffer.count, unsentBytes.count))
    unsentBytes = unsentBytes.dropFirst(count)
    return count
  }

  /// Starts to send the latest state, or a heartbeat if the client has that state already.
  private func startEvent() {
    unsentBytes = sentUpdate == hub.updateNumber ? Data(":\n\n".utf8) : hub.event()
    sentUpdate = hub.updateNumber
    enter(.sendingEvent, for: Self.readingTimeout)
  }
}
