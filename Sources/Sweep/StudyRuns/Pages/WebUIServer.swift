import Dashboard
import Processes

/// The web server of the dashboard or the mask editor. It reuses the access token and, if free, the port of its last
/// run.
package final class WebUIServer {
  private static let defaultPort = 8080

  package let server: DashboardServer
  private let page: WebServerState.Page
  private var files: WebServerState?
  private var lock: FileLock?

  /// Starts to listen, without writing a file.
  /// - Parameter address: `nil` for the previous address, or else the loopback address with `defaultPort`. Port 0
  ///   selects the previous port if it is free, and otherwise any.
  /// - Throws: `HeatsweepError` if it cannot listen, or if the stored token cannot be used.
  package init(at address: WebAddress?, for page: WebServerState.Page) throws {
    self.page = page
    files = try WebServerState.existing(for: page)
    let previous = files?.lastLink?.address
    let fallback = try address ?? WebAddress("127.0.0.1:0")
    var candidates: [WebAddress] = []
    if let previous {
      if address == nil { candidates.append(previous) }
      if fallback.port == 0 { candidates.append(fallback.with(port: previous.port)) }
    } else if address == nil {
      candidates.append(fallback.with(port: Self.defaultPort))
    }
    // A preferred address that is in use is skipped. Only a failure at `fallback` is an error.
    for candidate in candidates {
      guard let server = try? DashboardServer(at: candidate) else { continue }
      self.server = server
      return
    }
    server = try DashboardServer(at: fallback)
  }

  /// Returns the link to open, and stores it for `heatsweep status` unless another server has stored its own.
  package func registerLink() throws -> WebUILink {
    let files = try files ?? WebServerState.create(for: page)
    self.files = files
    let link = files.link(to: server.address)
    // Errors are ignored, since serving needs no stored address, as in a directory that has become read-only.
    if lock == nil { lock = try? files.register(link) }
    return link
  }

  package func close() {
    server.close()
    lock = nil
  }
}
