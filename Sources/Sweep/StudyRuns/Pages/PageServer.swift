import Dashboard
import Processes

/// The web server of a page, with the token and, if possible, the port that the page had before.
package final class PageServer {
  private static let defaultPort = 8080

  package let server: DashboardServer
  private let subject: PageFiles.Subject
  private var files: PageFiles?
  private var lock: FileLock?

  /// Starts to listen, without writing a file.
  /// - Parameter address: `nil` for the last one, or else for a loopback address. Port 0 is the last port if it is
  ///   free, and otherwise any.
  /// - Throws: `HeatsweepError` if it cannot listen, or if the stored token cannot be used.
  package init(at address: WebAddress?, for subject: PageFiles.Subject) throws {
    self.subject = subject
    files = try PageFiles.existing(for: subject)
    let last = files?.lastLink?.address
    let required = try address ?? WebAddress("0")
    let preferred: [WebAddress?] =
      if address == nil {
        [last, required.with(port: last?.port ?? Self.defaultPort)]
      } else {
        [required.port == 0 ? last.map { required.with(port: $0.port) } : nil]
      }
    for case let candidate? in preferred {
      guard let server = try? DashboardServer(at: candidate) else { continue }
      self.server = server
      return
    }
    server = try DashboardServer(at: required)
  }

  /// Returns the link to open, and stores it for `heatsweep status` unless another server has stored its own.
  package func announce() throws -> PageLink {
    let files = try files ?? PageFiles.create(for: subject)
    self.files = files
    let link = files.link(to: server.address)
    // The page works without this record, for example in a directory that has become read-only.
    if lock == nil { lock = try? files.register(link) }
    return link
  }

  package func close() {
    server.close()
    lock = nil
  }
}
