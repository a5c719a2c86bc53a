import Cluster
import Dashboard
import DashboardPage
import Dispatch
import Files
import Foundation
import Logging

extension EditorPage {
  /// Serves the page until the user clicks on the button to finish.
  /// - Parameters:
  ///   - directory: the directory in which the access token is stored.
  ///   - change: applies a change, and returns the response.
  func serve(
    at address: WebAddress, directory: URL, purpose: String, html: @escaping @Sendable () throws -> String,
    change: @escaping @Sendable ([String: String]) throws -> String
  ) throws {
    let server = try DashboardServer(at: address)
    defer { server.close() }
    try directory.makeDirectory()
    let token = address.isLoopback ? nil : try AccessToken.loadOrCreate(in: directory)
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
    server.open(page, token: token)
    Logger.console.info("\(purpose): \(server.url(token: token))")
    finished.wait()
  }
}
