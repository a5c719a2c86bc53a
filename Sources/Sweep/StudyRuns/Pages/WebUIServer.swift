import Dashboard
import Processes

/// The web server of the dashboard or the mask editor. It reuses the access token and, if free, the port of its last
/// run.
package final class WebUIServer {
  private static let defaultPort = 8080

  package let server: DashboardServer
  private let app: WebServerState.App

  /// The stored access token and address; `nil` until this user has served the app once.
  private var state: WebServerState?

  /// The lock that marks the stored address as this server's.
  private var lock: FileLock?

  /// Starts to listen. Does not store the token or the address; see `registerLink()`.
  /// - Parameter address: `nil` to choose an address, and port 0 to choose only the port.
  /// - Throws: `HeatsweepError` if it cannot listen, or if the stored token cannot be used.
  package init(at address: WebAddress?, for app: WebServerState.App) throws {
    self.app = app
    state = try WebServerState.existing(for: app)
    let addresses = try Self.candidateAddresses(requested: address, previous: state?.reusableAddress)
    var preferredServer: DashboardServer?
    for address in addresses.preferred where preferredServer == nil {
      preferredServer = try? DashboardServer(at: address)
    }
    server = try preferredServer ?? DashboardServer(at: addresses.last)
  }

  /// Returns the addresses to try in order. Only a failure at `last` is an error. Port 0 stands for any free port.
  private static func candidateAddresses(
    requested: WebAddress?, previous: WebAddress?
  ) throws -> (preferred: [WebAddress], last: WebAddress) {
    let loopback = try WebAddress("127.0.0.1:0")
    return switch (requested, previous) {
    case (nil, nil): ([loopback.with(port: defaultPort)], loopback)
    case (nil, let previous?): ([previous, loopback.with(port: previous.port)], loopback)
    case (let requested?, let previous?) where requested.port == 0: ([requested.with(port: previous.port)], requested)
    case (let requested?, _): ([], requested)
    }
  }

  /// Returns the link to open, and stores it for `heatsweep status` unless another server has stored its own.
  package func registerLink() throws -> WebUILink {
    let state = try state ?? WebServerState.create(for: app)
    self.state = state
    let link = state.link(to: server.address)
    // Errors are ignored, since serving needs no stored address, as in a directory that has become read-only.
    if lock == nil { lock = try? state.register(link) }
    return link
  }

  package func close() {
    server.close()
    lock = nil
  }
}
