import DashboardPage
import Files
import Foundation

/// A page that the server shows in place of the dashboard, and that sends changes back.
package struct EditablePage: Sendable {
  /// Called for each request.
  let html: @Sendable () -> String

  /// The contents of all `<style>` elements, which are the only ones that the browser allows.
  let styles: [String]

  /// The contents of all `<script>` elements, which are the only ones that the browser allows.
  let scripts: [String]

  let change: @Sendable ([String: String]) throws(HTTPError) -> String

  /// - Parameter change: receives the fields of a POST request's query, on the server's thread. Returns a line for the
  ///   user.
  package init(
    styles: [String], scripts: [String], html: @escaping @Sendable () -> String,
    change: @escaping @Sendable ([String: String]) throws(HTTPError) -> String
  ) {
    self.styles = styles
    self.scripts = scripts
    self.html = html
    self.change = change
  }
}

/// The dashboard's state and all client connections. Only the server's thread uses it.
final class DashboardHub {
  /// The maximum number of connections of clients with access. Others receive status 503.
  private static let maxClients = 64

  /// The maximum number of connections without an allowed request. New ones replace the oldest, so that nobody is kept
  /// out.
  private static let maxPendingConnections = 128

  private let onViewerCountChange: (Int) -> Void

  /// `nil` until a study is opened.
  var state: DashboardState?

  var rules: AccessRules?
  var reportStyle = ""
  var page: EditablePage?
  private(set) var connections: [ClientConnection] = []

  /// The number of updates that were sent, from 1: clients with a lower number get the state again.
  private(set) var updateNumber = 1

  private var lastUpdate = ContinuousClock.now
  private var isUpdateScheduled = false
  private var encodedState: (updateNumber: Int, event: Data) = (0, Data())

  /// The time at which clients that are still reading are disconnected; `nil` before `finish`.
  private var shutdownDeadline: ContinuousClock.Instant?

  /// - Parameter onViewerCountChange: called with the number of event streams whenever it may have changed.
  init(onViewerCountChange: @escaping (Int) -> Void) { self.onViewerCountChange = onViewerCountChange }

  func apply(_ update: DashboardUpdate) {
    state?.apply(update)
    isUpdateScheduled = true
  }

  /// The minimum time between updates. States of several megabytes are sent less often.
  private var updateInterval: Duration { .milliseconds(250 * max(1, encodedState.event.count >> 20)) }

  /// The next time at which `tick` has work to do without any socket being ready.
  var deadline: ContinuousClock.Instant? {
    (connections.map(\.deadline) + (isUpdateScheduled ? [lastUpdate + updateInterval] : [])
      + [shutdownDeadline].compactMap(\.self)).min()
  }

  func tick(_ now: ContinuousClock.Instant) {
    if isUpdateScheduled, now >= lastUpdate + updateInterval { sendUpdate() }
    for connection in connections { connection.tick(now) }
    guard connections.contains(where: \.isClosed) else { return }
    connections.removeAll(where: \.isClosed)
    viewersChanged()
  }

  private func sendUpdate() {
    isUpdateScheduled = false
    lastUpdate = .now
    updateNumber = updateNumber + 1
    for connection in connections { connection.sendState() }
  }

  /// The state as a server-sent event, encoded only if a client needs it.
  func event() -> Data {
    if encodedState.updateNumber != updateNumber, let json = try? state?.json() {
      encodedState = (updateNumber, Data("data: ".utf8) + json + Data("\n\n".utf8))
    }
    return encodedState.event
  }

  /// Sends the final state to all clients, for at most a few seconds.
  func finish() {
    shutdownDeadline = .now + .seconds(5)
    sendUpdate()
  }

  /// Whether all output was sent or the time for it is up. `false` until `finish` is called.
  var isFinished: Bool {
    guard let shutdownDeadline else { return false }
    return .now >= shutdownDeadline || !connections.contains(where: \.hasOutput)
  }

  /// Takes ownership of the socket.
  func accept(_ descriptor: Int32) {
    guard shutdownDeadline == nil else {
      close(descriptor)
      return
    }
    let pending = connections.filter { !$0.hasAccess }
    if pending.count >= Self.maxPendingConnections { pending.first?.close() }
    connections.append(ClientConnection(descriptor, hub: self))
  }

  var hasRoom: Bool { connections.count(where: \.hasAccess) < Self.maxClients }

  func viewersChanged() { onViewerCountChange(connections.count(where: \.isStreaming)) }

  /// `ClientConnection` itself responds to GET requests for the event stream.
  func response(path: String) -> HTTPResponse {
    let isPage = path == "/" || path == "/index.html"
    if let page, isPage { return Self.document(page.html(), scripts: page.scripts, styles: page.styles) }
    guard page == nil else { return .plainText(404, "not found") }
    guard let state else { return .notReady }
    switch path {
    case _ where isPage:
      return Self.document(
        DashboardPage.html, scripts: DashboardPage.scripts, styles: [DashboardPage.style, reportStyle])
    case "/api/state":
      guard let json = try? state.json() else { return .plainText(500, "cannot encode the state as JSON") }
      return HTTPResponse(status: 200, contentType: "application/json", body: json)
    default: return .plainText(404, "not found")
    }
  }

  func change(_ target: String) throws(HTTPError) -> HTTPResponse {
    guard let page else { return .notReady }
    return .plainText(200, try page.change(AccessRules.pathAndQuery(of: target).query))
  }

  /// A page that may contain only its own styles and scripts. The report, which the dashboard opens as a `blob:` URL,
  /// inherits this policy.
  private static func document(_ html: String, scripts: [String], styles: [String]) -> HTTPResponse {
    func digests(_ texts: [String]) -> String {
      texts.map { text in
        var hash = SHA256()
        hash.update(text)
        return "'sha256-\(Data(hash.digest).base64EncodedString())'"
      }.joined(separator: " ")
    }

    let policy = [
      "default-src 'none'", "script-src \(digests(scripts))", "style-src \(digests(styles))", "img-src data:",
      "connect-src 'self'", "base-uri 'none'", "form-action 'none'", "frame-ancestors 'none'",
    ].joined(separator: "; ")
    return HTTPResponse(
      status: 200, contentType: "text/html; charset=utf-8", body: Data(html.utf8),
      headers: ["content-security-policy": policy])
  }
}
