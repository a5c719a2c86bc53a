import Foundation

/// Answers an HTTP request. After a request for the event stream, sends events, each only when the client has read the
/// previous one.
final class ClientConnection {
  private enum Stage: Equatable {
    case awaitingRequest

    /// Sends events. The client has the state with this `DashboardHub.updateNumber`; 0 if it has none.
    case streaming(Int)

    /// Sends the response, then waits until the client closes the connection.
    case closing

    case closed
  }

  private static let requestTimeout = Duration.seconds(10)
  private static let responseTimeout = Duration.seconds(60)

  /// For reading the next part of an event, and for closing the connection after the response.
  private static let stallTimeout = Duration.seconds(30)

  /// Sent if there are no events, so that both sides notice a lost connection.
  private static let heartbeatInterval = Duration.seconds(10)

  /// Unowned: the hub owns all connections.
  private unowned let hub: DashboardHub

  private let descriptor: Int32

  /// Whether the client has sent an allowed request.
  private(set) var hasAccess = false

  private var stage = Stage.awaitingRequest
  private var parser = HTTPRequestParser()
  private var output = Data()

  /// Of the next heartbeat, or of the client's next action.
  private(set) var deadline = ContinuousClock.now + requestTimeout

  /// - Parameter descriptor: the socket, which the connection closes.
  init(_ descriptor: Int32, hub: DashboardHub) {
    self.descriptor = descriptor
    self.hub = hub
  }

  deinit { Glibc.close(descriptor) }

  var isStreaming: Bool { if case .streaming = stage { true } else { false } }

  var isClosed: Bool { stage == .closed }

  var hasOutput: Bool { !output.isEmpty && !isClosed }

  var pollDescriptor: pollfd { pollfd(fd: descriptor, events: Int16(output.isEmpty ? POLLIN : POLLOUT), revents: 0) }

  func socketReady() {
    if output.isEmpty { receive() } else { flush() }
    if stage == .awaitingRequest {
      do throws(HTTPError) {
        if let request = try parser.request() { try respond(to: request) }
      } catch { send(.plainText(error.status, error.reason)) }
    }
    sendState()
  }

  func tick(_ now: ContinuousClock.Instant) {
    guard now >= deadline else { return }
    if isStreaming, output.isEmpty { stream(Data(":\n\n".utf8)) } else { stage = .closed }
  }

  /// Sends the state unless the client has it already. A client that is still reading gets the latest state later.
  func sendState() {
    guard case .streaming(let number) = stage, output.isEmpty, number != hub.updateNumber else { return }
    stage = .streaming(hub.updateNumber)
    stream(hub.event())
  }

  func close() { stage = .closed }

  private func respond(to request: HTTPRequest) throws(HTTPError) {
    guard let rules = hub.rules else { return send(.notReady) }
    let (path, setsCookie) = try rules.authorize(request)
    guard hub.hasRoom else {
      throw HTTPError(status: 503, reason: "too many connections; close another page of this study")
    }
    hasAccess = true
    if path == "/api/events", hub.page == nil { return startStream() }
    var response = request.method == "POST" ? try hub.change(request.target) : hub.response(path: path)
    if setsCookie { response.headers["set-cookie"] = rules.cookie }
    send(response)
  }

  private func send(_ response: HTTPResponse) {
    stage = .closing
    deadline = .now + Self.responseTimeout
    output = response.head + (response.body ?? Data())
    flush()
  }

  /// Starts a stream of server-sent events (WHATWG HTML, section 9.2).
  private func startStream() {
    stage = .streaming(0)
    stream(HTTPResponse(status: 200, contentType: "text/event-stream").head)
    hub.viewersChanged()
  }

  private func stream(_ data: Data) {
    output = data
    flush()
  }

  private func receive() {
    var buffer = [UInt8](repeating: 0, count: 1 << 14)
    let count = recv(descriptor, &buffer, buffer.count, Self.nonBlocking)
    if count > 0 {
      // Anything that is sent after the request is ignored.
      if stage == .awaitingRequest { parser.append(buffer[..<count]) }
    } else if count == 0 || !Self.isTemporary(errno) {
      stage = .closed
    }
  }

  private func flush() {
    while !output.isEmpty {
      let count = output.withUnsafeBytes { Glibc.send(descriptor, $0.baseAddress, $0.count, Self.nonBlocking) }
      guard count > 0 else {
        if !Self.isTemporary(errno) { stage = .closed } else if isStreaming { deadline = .now + Self.stallTimeout }
        return
      }
      output = output.dropFirst(count)
    }
    output = Data()
    switch stage {
    case .streaming: deadline = .now + Self.heartbeatInterval
    case .closing:
      // Ends only the output. Closing a socket with unread input would reset the connection before the client has read
      // the response.
      shutdown(descriptor, Int32(SHUT_WR))
      deadline = .now + Self.stallTimeout
    case .awaitingRequest, .closed: break
    }
  }

  private static let nonBlocking = Int32(MSG_DONTWAIT | MSG_NOSIGNAL)

  private static func isTemporary(_ code: Int32) -> Bool { code == EAGAIN || code == EINTR }
}

package struct HTTPRequest {
  var method: String

  /// Path and query as sent.
  var target: String

  /// All values by lower-case name.
  var headers: [String: [String]]

  package init(method: String, target: String, headers: [String: [String]] = [:]) {
    self.method = method
    self.target = target
    self.headers = headers
  }
}

/// Parses an HTTP/1.1 request (RFC 9112). Requests with a body are rejected, since the page never sends any.
struct HTTPRequestParser {
  private static let badRequest = HTTPError(status: 400, reason: "not an HTTP request")

  /// Browsers send about a thousand bytes.
  private static let maxRequestBytes = 16 << 10

  private var received = Data()

  mutating func append(_ bytes: some Sequence<UInt8>) { received.append(contentsOf: bytes) }

  /// `nil` if the request is incomplete.
  func request() throws(HTTPError) -> HTTPRequest? {
    // Anything that does not start with a capital letter, such as a TLS handshake, is rejected at once.
    guard received.first.map({ (0x41...0x5A).contains($0) }) ?? true else { throw Self.badRequest }
    // An empty line ends the header.
    guard let end = received.range(of: Data("\r\n\r\n".utf8))?.upperBound, end <= Self.maxRequestBytes else {
      guard received.count <= Self.maxRequestBytes else {
        throw HTTPError(status: 431, reason: "the request is too large")
      }
      return nil
    }
    return try Self.parse(received[..<end])
  }

  private static func parse(_ head: Data) throws(HTTPError) -> HTTPRequest {
    // In Swift, "\r\n" is a single `Character`.
    let lines = String(decoding: head, as: UTF8.self).split(separator: "\r\n")
    let words = lines[0].split(separator: " ", omittingEmptySubsequences: false)
    guard words.count == 3, !words[1].isEmpty, words[2] == "HTTP/1.1" || words[2] == "HTTP/1.0",
      lines.joined().unicodeScalars.allSatisfy({ $0.value >= 0x20 || $0 == "\t" })
    else { throw badRequest }
    var request = HTTPRequest(method: String(words[0]), target: String(words[1]))
    for line in lines.dropFirst() {
      guard let colon = line.firstIndex(of: ":"), colon > line.startIndex,
        !line[..<colon].contains(where: \.isWhitespace)
      else { throw badRequest }
      let value = line[line.index(after: colon)...].drop(while: \.isWhitespace)
      request.headers[line[..<colon].lowercased(), default: []].append(String(value))
    }
    guard request.headers["transfer-encoding"] == nil, request.headers["content-length", default: ["0"]] == ["0"] else {
      throw HTTPError(status: 413, reason: "request bodies are not supported")
    }
    return request
  }
}

/// The reason why a request is rejected, sent as an error status and one line of text.
package struct HTTPError: Error, Equatable {
  package var status: Int
  package var reason: String

  package init(status: Int, reason: String) {
    self.status = status
    self.reason = reason
  }
}

struct HTTPResponse {
  var status: Int
  var contentType: String

  /// `nil` if a stream follows.
  var body: Data?

  /// Additional fields, which override those that every response has.
  var headers: [String: String] = [:]

  static func plainText(_ status: Int, _ text: String) -> HTTPResponse {
    HTTPResponse(status: status, contentType: "text/plain; charset=utf-8", body: Data("\(text)\n".utf8))
  }

  static let notReady = plainText(503, "the study is loading; try again in a moment")

  var head: Data {
    // No caching, no MIME sniffing, no referrer, no embedding by other sites.
    var fields = [
      "content-type": contentType, "cache-control": "no-store", "x-content-type-options": "nosniff",
      "referrer-policy": "no-referrer", "cross-origin-resource-policy": "same-origin",
      "content-security-policy": "default-src 'none'", "connection": "close",
    ]
    fields["content-length"] = body.map { "\($0.count)" }
    fields.merge(headers) { $1 }
    // The reason phrase after the status code is optional.
    let lines = ["HTTP/1.1 \(status) "] + fields.map { "\($0): \($1)" }.sorted()
    return Data((lines.joined(separator: "\r\n") + "\r\n\r\n").utf8)
  }
}
