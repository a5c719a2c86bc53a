import Dashboard
import DashboardPage
import Foundation
import Synchronization
import TestKit
import Testing

/// A page that sends changes back to the program.
@Suite struct EditablePageTests {
  private static func serve() throws -> (server: DashboardServer, changes: Changes) {
    let server = try DashboardServer(at: WebAddress("127.0.0.1:0"))
    let changes = Changes()
    server.open(
      EditablePage(styles: ["a {}"], scripts: ["1"]) {
        "<p>\(changes.all.withLock { $0.count }) changes</p>"
      } change: { fields throws(HTTPError) in
        guard fields["decision"] != nil else { throw HTTPError(status: 400, reason: "expected a decision") }
        changes.all.withLock { $0.append(fields) }
        return "Saved."
      }, token: .test)
    return (server, changes)
  }

  private final class Changes: Sendable {
    let all = Mutex<[[String: String]]>([])
  }

  @Test func `change from the page is applied and shown`() throws {
    let (server, changes) = try Self.serve()
    defer { server.close() }
    let page = try RawHTTPClient.request(server.port, authorized("/"))
    #expect(page.status == 200 && page.body == "<p>0 changes</p>")
    #expect(page.headers["content-security-policy"]?.hasPrefix("default-src 'none'; script-src 'sha256-") == true)
    let origin = "Origin: http://127.0.0.1"
    let change = try RawHTTPClient.request(
      server.port, authorized("/api/change?sample=1&decision=irrelevant"), method: "POST",
      headers: [origin, "Content-Length: 0"])
    #expect(change.status == 200 && change.body == "Saved.\n")
    #expect(changes.all.withLock { $0 } == [["sample": "1", "decision": "irrelevant"]])
    #expect(try RawHTTPClient.request(server.port, authorized("/")).body == "<p>1 changes</p>")
    let invalid = try RawHTTPClient.request(
      server.port, authorized("/api/change?sample=1"), method: "POST", headers: [origin])
    #expect(invalid.status == 400 && invalid.body == "expected a decision\n")
    #expect(try RawHTTPClient.request(server.port, authorized("/api/state")).status == 404)
  }

  @Test(arguments: [[], ["Origin: http://evil.example"], ["Origin: null"], ["Origin: http://127.0.0.1:1"]])
  func `change from another website is rejected`(headers: [String]) throws {
    let (server, changes) = try Self.serve()
    defer { server.close() }
    let answer = try RawHTTPClient.request(
      server.port, authorized("/?decision=relevant"), method: "POST", headers: headers)
    #expect(answer.status == 403 && changes.all.withLock { $0.isEmpty })
  }

  @Test func `data of the page cannot end their script element`() throws {
    let data = ["study": "</script>"]
    let html = try MaskPage.html(data: data)
    let start = try #require(html.range(of: #"id="data">"#)).upperBound
    let json = html[start...].prefix { $0 != "<" }
    #expect(try JSONDecoder().decode([String: String].self, from: Data(json.utf8)) == data)
  }

  @Test func `change without the token is rejected`() throws {
    let (server, changes) = try Self.serve()
    defer { server.close() }

    func change(_ target: String) throws -> Int {
      try RawHTTPClient.request(
        server.port, target, method: "POST", host: "lab1", headers: ["Origin: http://lab1"]
      ).status
    }

    #expect(try change("/?decision=relevant") == 401 && changes.all.withLock { $0.isEmpty })
    #expect(try change(authorized("/?decision=relevant")) == 200)
  }
}
