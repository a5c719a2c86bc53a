import Cluster
import DashboardPage
import Files
import Foundation
import Synchronization

/// A page that the server shows instead of the dashboard, and that sends changes back.
package struct EditablePage: Sendable {
  /// Returns the HTML of the page. It is called for each request.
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

/// The dashboard's state and all client connections. Only the server's event loop uses it.
final class DashboardHub {
  /// The maximum number of connections of clients with access. Others receive status 503.
  private static let maxClients = 64

  /// The maximum number of connections without an allowed request. New ones replace the oldest, so that no client is
  /// locked out.
  private static let maxPendingConnections = 128

  /// The prefix of the paths of logs, which is followed by the ID of a trial.
  private static let logPath = "/api/logs/"

  /// The maximum number of bytes of a log that are sent. It is small enough to be read on the event loop.
  private static let maxLogBytes = 64 << 10

  private let viewerCount: ViewerCount

  /// The state of the study; `nil` until a study is opened.
  var state: DashboardState?

  var rules: AccessRules?
  var reportStyle = ""
  var logs: StudyLogs?
  var page: EditablePage?
  private(set) var connections: [ClientConnection] = []

  /// The number of updates that were sent, from 1: clients with a lower number get the state again.
  private(set) var updateNumber = 1

  private var lastUpdate = SuspendingClock.now

  /// The time at which changes are sent; `nil` if there are none.
  private var nextUpdate: SuspendingClock.Instant?

  private var encodedState = (updateNumber: 0, event: Data())

  /// The time limit for sending the final state; `nil` before `finish`.
  private(set) var finishDeadline: SuspendingClock.Instant?

  init(viewerCount: ViewerCount) {
    self.viewerCount = viewerCount
  }

  func apply(_ update: DashboardUpdate) {
    // An update without changes shows that a running study is alive. One that has ended would resend its report.
    if case .trials([]) = update, state?.runState != .running { return }
    state?.apply(update)
    nextUpdate = lastUpdate + updateInterval
  }

  /// The minimum time between updates. States of several megabytes are sent less often.
  private var updateInterval: Duration {
    let megabytes = encodedState.event.count >> 20
    return .milliseconds(250 * max(1, megabytes))
  }

  /// The time at which `advance` is due even without input; `nil` if there is none.
  var nextDeadline: SuspendingClock.Instant? {
    (connections.map(\.deadline) + [nextUpdate, finishDeadline].compactMap(\.self)).min()
  }

  /// Starts to send an update that is due, and enforces the time limits of clients.
  func advance() {
    if let time = nextUpdate, time <= .now {
      nextUpdate = nil
      lastUpdate = .now
      updateNumber += 1
    }
    for connection in connections {
      connection.advance()
    }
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
    nextUpdate = .now
    advance()
    finishDeadline = .now + .seconds(5)
  }

  var isFinished: Bool {
    guard let finishDeadline else { return false }
    return finishDeadline <= .now || !connections.contains(where: \.isWriting)
  }

  /// Adds a new connection of libmicrohttpd.
  func accept(_ handle: OpaquePointer) -> ClientConnection {
    let pending = connections.filter { !$0.hasAccess }
    if pending.count >= Self.maxPendingConnections { pending.first?.close() }
    let connection = ClientConnection(handle, hub: self)
    connections.append(connection)
    return connection
  }

  func remove(_ connection: ClientConnection) {
    connections.removeAll { $0 === connection }
    viewersChanged()
  }

  var hasRoom: Bool { connections.count(where: \.hasAccess) < Self.maxClients }

  func viewersChanged() {
    viewerCount.value.store(connections.count(where: \.isStreaming), ordering: .relaxed)
  }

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
    case _ where path.hasPrefix(Self.logPath):
      let id = String(path.dropFirst(Self.logPath.count))
      guard let text = logs?.tail(ofTrial: id, maxBytes: Self.maxLogBytes) else {
        return .plainText(404, "this trial has no log yet")
      }
      return .plainText(200, text)
    default: return .plainText(404, "not found")
    }
  }

  func change(_ target: String) throws(HTTPError) -> HTTPResponse {
    guard let page else { return .notReady }
    let fields = AccessRules.pathAndQuery(of: target).query.filter { $0.key != "token" }
    return .plainText(200, try page.change(fields))
  }

  /// Returns the page for a browser without the token, which it may have stored when the link was opened.
  static func lockedPage(saying reason: String) -> HTTPResponse {
    let scripts = [DashboardPage.tokenScript, "retryWithStoredToken();"]
    let html =
      "<!doctype html><title>heatsweep</title><p>\(reason)</p>" + scripts.map { "<script>\($0)</script>" }.joined()
    var response = document(html, scripts: scripts, styles: [])
    response.status = 401
    return response
  }

  /// Returns a page that may contain only its own styles and scripts. The report, which the dashboard opens as a
  /// `blob:` URL, inherits this policy.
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
