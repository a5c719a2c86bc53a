import Foundation
import NIOCore
import NIOHTTP1

/// Answers an HTTP request. After a request for the event stream, sends events, each only after the previous
/// one was written to the socket.
final class ClientConnection: ChannelInboundHandler {
  typealias InboundIn = HTTPServerRequestPart

  private enum Stage: Equatable {
    case awaitingRequest

    /// Sends events. The client has the state with this `DashboardHub.updateNumber`; `nil` if it has none yet.
    case streaming(sentUpdate: Int?)

    /// Sends the response, then waits until the client closes the connection.
    case closing

    case closed
  }

  /// Browsers send about a thousand bytes.
  private static let maxRequestBytes = 16 << 10

  private static let requestTimeout = TimeAmount.seconds(10)

  /// The time that a client has for reading a response or an event.
  private static let readingTimeout = TimeAmount.seconds(60)

  /// The time that a client has for closing the connection after the response.
  private static let closingTimeout = TimeAmount.seconds(30)

  /// The interval between heartbeats. They are sent if there are no events, so that both sides notice a lost
  /// connection.
  private static let heartbeatInterval = TimeAmount.seconds(10)

  private let channel: any Channel
  private let hub: DashboardHub
  private var stage = Stage.awaitingRequest

  /// The timer of the next heartbeat, or of the time limit for the client's next action.
  private var timer: Scheduled<Void>?

  /// Whether the client has sent an allowed request.
  private(set) var hasAccess = false

  /// Whether a response or an event has yet to be written to the socket.
  private(set) var isWriting = false

  /// Takes over a channel that has just been accepted.
  init(_ channel: any Channel, hub: DashboardHub) throws {
    self.channel = channel
    self.hub = hub
    var limits = NIOHTTPDecoderLimitConfiguration()
    limits.maxHeaderFieldSize = Self.maxRequestBytes
    limits.maxHeaderListSize = Self.maxRequestBytes
    // After a request to upgrade the protocol, the decoder would collect all further input.
    let decoder = ByteToMessageHandler(
      HTTPRequestDecoder(leftOverBytesStrategy: .dropBytes, limitConfiguration: limits),
      maximumBufferSize: 2 * Self.maxRequestBytes)
    // A stream ends with its connection, so it needs no chunks.
    var encoding = HTTPResponseEncoder.Configuration()
    encoding.automaticallySetFramingHeaders = false
    try channel.pipeline.syncOperations.addHandlers([HTTPResponseEncoder(configuration: encoding), decoder, self])
    close(after: Self.requestTimeout)
  }

  var isStreaming: Bool {
    if case .streaming = stage { true } else { false }
  }

  /// Sends the state unless the client has it already. A client that is still reading gets the latest state later.
  func sendState() {
    guard case .streaming(let number) = stage, !isWriting, number != hub.updateNumber else { return }
    stage = .streaming(sentUpdate: hub.updateNumber)
    write(.body(.byteBuffer(hub.event())))
  }

  func close() {
    guard stage != .closed else { return }
    stage = .closed
    timer?.cancel()
    channel.close(promise: nil)
    hub.remove(self)
  }

  // MARK: Input

  func channelRead(context: ChannelHandlerContext, data: NIOAny) {
    // Anything that is sent after the request is ignored.
    guard stage == .awaitingRequest, case .head(let head) = unwrapInboundIn(data) else { return }
    do {
      try respond(to: HTTPRequest(head))
    } catch {
      send(.plainText(error.status, error.reason))
    }
  }

  func errorCaught(context: ChannelHandlerContext, error: any Error) {
    if error is IOError { return close() }
    guard stage == .awaitingRequest else { return }
    if error as? HTTPParserError == .headerOverflow {
      send(.plainText(431, "the request is too large"))
    } else {
      send(.plainText(400, "not an HTTP request"))
    }
  }

  func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
    // A client may end its output after the request, and still read the response.
    if event as? ChannelEvent == .inputClosed, stage != .closing { close() }
  }

  func channelInactive(context: ChannelHandlerContext) {
    close()
  }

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

  // MARK: Output

  private func send(_ response: HTTPResponse) {
    stage = .closing
    channel.write(HTTPServerResponsePart.head(response.head), promise: nil)
    write(.body(.byteBuffer(ByteBuffer(bytes: response.body ?? Data()))))
  }

  /// Starts a stream of server-sent events (WHATWG HTML, section 9.2).
  private func startStream() {
    stage = .streaming(sentUpdate: nil)
    hub.viewersChanged()
    write(.head(HTTPResponse(status: 200, contentType: "text/event-stream").head))
  }

  private func write(_ part: HTTPServerResponsePart) {
    isWriting = true
    close(after: Self.readingTimeout)
    channel.writeAndFlush(part).assumeIsolated().whenComplete { result in
      switch result {
      case .success: self.didWrite()
      case .failure: self.close()
      }
    }
  }

  private func didWrite() {
    isWriting = false
    switch stage {
    case .streaming:
      schedule(in: Self.heartbeatInterval) { self.write(.body(.byteBuffer(ByteBuffer(string: ":\n\n")))) }
      sendState()
    case .closing:
      close(after: Self.closingTimeout)
      // Ends only the output. Closing a socket with unread input would reset the connection before the client has read
      // the response.
      channel.close(mode: .output, promise: nil)
    case .awaitingRequest, .closed:
      break
    }
    hub.finishIfAllIsSent()
  }

  private func close(after timeout: TimeAmount) {
    schedule(in: timeout) { self.close() }
  }

  /// Replaces the action that was scheduled before.
  private func schedule(in delay: TimeAmount, _ action: @escaping () -> Void) {
    timer?.cancel()
    timer = channel.eventLoop.assumeIsolated().scheduleTask(in: delay, action)
  }
}
