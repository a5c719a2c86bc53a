import Cluster
import Dashboard
import DashboardPage
import Dispatch
import Files
import Foundation
import Logging
import StudyRuns

extension EditorPage {
  /// Serves the page until the user clicks on the button to finish.
  /// - Parameters:
  ///   - directory: the directory of the results, to which the token of the page belongs.
  ///   - change: applies a change, and returns the response.
  func serve(
    at address: WebAddress, directory: URL, purpose: String, html: @escaping @Sendable () throws -> String,
    change: @escaping @Sendable ([String: String]) throws -> String
  ) throws {
    let pageServer = try PageServer(at: address, for: .editor(directory))
    defer { pageServer.close() }
    try directory.makeDirectory()
    let link = try pageServer.announce()
    let finished = DispatchSemaphore(value: 0)
    let page = EditablePage(styles: styles, scripts: scripts) {
      (try? html()) ?? "<!DOCTYPE html><title>heatsweep</title><p>The page cannot be created."
    } change: { fields throws(HTTPError) in
      do {
        let response = try change(fields)
        if fields["finish"] != nil { finished.signal() }
        return response
      } catch let error as HTTPError {
        throw error
      } catch {
        throw HTTPError(status: 500, reason: "the change cannot be stored: \(error)")
      }
    }
    pageServer.server.open(page, token: link.token)
    Logger.console.info("\(purpose): \(link.logText)")
    finished.wait()
  }
}
