import Dashboard
import Files
import Foundation
import Processes
import TestKit
import Testing

/// Sends requests to a running server.
@Suite(.serialized) struct DashboardServerTests {
  private let server: DashboardServer
  private let eventRequest = "GET \(authorized("/api/events")) HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n"

  init() throws {
    server = try DashboardServer(at: WebAddress("127.0.0.1:0"))
    var sweep = SyntheticSweep()
    server.open(sweep.study, token: .test)
    for message in sweep.advance() + sweep.advance() {
      server.publish(message)
    }
  }

  /// Sends a GET request with the token.
  private func get(_ path: String = "/api/state") throws -> RawHTTPClient.Response {
    try RawHTTPClient.request(server.port, authorized(path))
  }

  private func expectWorkingServer(sourceLocation: SourceLocation = #_sourceLocation) throws {
    let answer = try get()
    #expect(answer.status == 200, sourceLocation: sourceLocation)
    #expect(try DashboardState(json: Data(answer.body.utf8)).trials.count == 200, sourceLocation: sourceLocation)
  }

  @Test func `page and state have restrictive headers`() throws {
    defer { server.close() }
    let page = try get("/")
    #expect(page.status == 200 && page.body.hasPrefix("<!DOCTYPE html>"))
    #expect(page.headers["content-type"] == "text/html; charset=utf-8")
    #expect(page.headers["content-length"] == "\(page.body.utf8.count)")
    #expect(page.headers["x-content-type-options"] == "nosniff")
    #expect(page.headers["referrer-policy"] == "no-referrer")
    #expect(page.headers["cross-origin-resource-policy"] == "same-origin")
    #expect(page.headers["cache-control"] == "no-store")
    let policy = try #require(page.headers["content-security-policy"])
    #expect(policy.hasPrefix("default-src 'none'; script-src 'sha256-") && policy.contains("frame-ancestors 'none'"))
    for source in ["http:", "https:", "unsafe", "*"] {
      #expect(!policy.contains(source))
    }
    // The page is a single document.
    for reference in ["http://", "https://", "src=\"", "rel=\"stylesheet\""] {
      #expect(!page.body.contains(reference), "\(reference)")
    }
    try expectWorkingServer()
    #expect(try get("/maps/0-NOR.png").status == 404)
    #expect(try get("/../../etc/passwd").status == 404)
  }

  @Test func `errors are one line`() throws {
    defer { server.close() }
    for (answer, status) in [
      (try RawHTTPClient.request(server.port, host: "evil.example"), 401),
      (try RawHTTPClient.request(server.port, method: "POST"), 405),
      (try RawHTTPClient.request(server.port, headers: ["Host: localhost"]), 400),
    ] {
      #expect(answer.status == status)
      #expect(answer.body.hasSuffix("\n") && answer.body.split(separator: "\n").count == 1)
      #expect(answer.headers["content-type"] == "text/plain; charset=utf-8")
    }
  }

  @Test func `requests without the token are rejected`() throws {
    let token = AccessToken.test
    defer { server.close() }
    for target in ["/", "/api/state", "/api/events", "/maps/x.png", "/?token=\(AccessToken().text)"] {
      let answer = try RawHTTPClient.request(server.port, target, host: "lab1")
      #expect(answer.status == 401 && answer.body.split(separator: "\n").count == 1, "\(target)")
      #expect(!answer.body.contains(token.text))
    }
    let page = try RawHTTPClient.request(server.port, "/?token=\(token.text)", host: "lab1")
    #expect(page.status == 200)
    #expect(page.headers["set-cookie"] == nil, "a cookie would go to all ports of the host")
  }

  @Test(arguments: [
    "hello\r\n\r\n", "\r\n\r\n\r\n", "GET\r\n\r\n", "GET / HTTP/9.9\r\n\r\n", "\u{0}\u{1}\u{2}\u{3}\r\n\r\n",
    "GET / HTTP/1.1\r\nHost\r\n\r\n",
    "GET / HTTP/1.1\r\nHost: 127.0.0.1\r\nContent-Length: -1\r\n\r\n",
    "GET / HTTP/1.1\r\nHost: 127.0.0.1\r\nContent-Length: 99999999999999999999999\r\n\r\n",
    "GET / HTTP/1.1\r\nHost: 127.0.0.1\r\nTransfer-Encoding: chunked\r\nContent-Length: 3\r\n\r\nabc",
    "\u{16}\u{3}\u{1}\u{2}\u{0}\u{1}\u{0}\u{1}\u{FC}", "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n",
  ])
  func `input that is not HTTP is rejected`(text: String) throws {
    defer { server.close() }
    let client = try RawHTTPClient(port: server.port)
    client.send(text)
    let answer = try client.read { $0.hasSuffix("\n") }
    // Other versions of HTTP have a status of their own.
    let status = text.contains(/HTTP\/[2-9]/) ? "505" : "4"
    #expect(answer == "" || answer.hasPrefix("HTTP/1.1 \(status)"), "\(answer.prefix(60))")
    try expectWorkingServer()
  }

  @Test func `the server survives random input`() throws {
    defer { server.close() }
    var generator = SystemRandomNumberGenerator()
    for _ in 0..<200 {
      let client = try RawHTTPClient(port: server.port)
      client.send(
        (0..<Int.random(in: 1...300, using: &generator)).map { _ in UInt8.random(in: 0...255, using: &generator) })
    }
    try expectWorkingServer()
  }

  @Test(arguments: ["GET /", "GET / HTTP/1.1\r\nHost: ", "GET / HTTP/1.1\r\nHost: 127.0.0.1\r\nA: "])
  func `a request that is too large is rejected before it is complete`(start: String) throws {
    defer { server.close() }
    let client = try RawHTTPClient(port: server.port)
    client.send(start)
    let chunk = [UInt8](repeating: 0x61, count: 1 << 16)
    // Eight megabytes, unless the server disconnects before.
    for _ in 0..<128 where !client.send(chunk) {
      break
    }
    let answer = try client.read()
    let status = start == "GET /" ? 414 : 431
    #expect(answer == "" || answer.hasPrefix("HTTP/1.1 \(status)"), "\(answer.prefix(60))")
    try expectWorkingServer()
  }

  @Test func `input after a request to upgrade the protocol does no harm`() throws {
    defer { server.close() }
    let client = try RawHTTPClient(port: server.port)
    client.send("GET \(authorized("/nothing")) HTTP/1.1\r\nHost: 127.0.0.1\r\n")
    client.send("Connection: upgrade\r\nUpgrade: websocket\r\n\r\n")
    client.send([UInt8](repeating: 0x61, count: 8 << 20))
    #expect(try client.read().hasPrefix("HTTP/1.1 404 "))
    try expectWorkingServer()
  }

  @Test func `input after a request does not reset the connection`() throws {
    defer { server.close() }
    let client = try RawHTTPClient(port: server.port)
    let request = "GET \(authorized("/")) HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n"
    let isSent = client.send(request + String(repeating: "a", count: 8 << 20))
    #expect(isSent)
    #expect(try client.read().hasSuffix(get("/").body))
  }

  @Test func `child process does not keep the port in use`() throws {
    let child = try PipedProcess(["sleep", "60"])
    defer { child.kill() }
    server.close()
    try DashboardServer(at: WebAddress("127.0.0.1:\(server.port)")).close()
  }

  @Test func `a request with a body is rejected`() throws {
    defer { server.close() }
    let answer = try RawHTTPClient.request(server.port, headers: ["Content-Length: 5", "", "hello"])
    #expect(answer.status == 413)
    try expectWorkingServer()
  }

  @Test func `a request may arrive byte by byte`() throws {
    defer { server.close() }
    let client = try RawHTTPClient(port: server.port)
    for byte in "GET \(authorized("/nothing")) HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n".utf8 {
      client.send([byte])
    }
    let answer = try client.read()
    #expect(answer.hasPrefix("HTTP/1.1 404 ") && answer.hasSuffix("\r\n\r\nnot found\n"))
  }

  @Test func `connections are limited, and closing some makes room for others`() throws {
    defer { server.close() }
    var followers: [RawHTTPClient] = []
    for _ in 0..<64 {
      let client = try RawHTTPClient(port: server.port)
      client.send(eventRequest)
      #expect(try client.read { $0.contains("\ndata: ") }.hasPrefix("HTTP/1.1 200"))
      followers.append(client)
    }
    #expect(server.hasViewers)
    for _ in 0..<10 {
      #expect(try get().status == 503)
    }
    // Hundreds of further connections are closed at once.
    for client in try (0..<300).map({ _ in try RawHTTPClient(port: server.port) }) {
      client.send(eventRequest)
    }
    followers.removeLast(32)
    // Until the server has closed them, there may be no response at all.
    try eventually("an answer") { (try? get().status) == 200 }
    try expectWorkingServer()
  }

  @Test func `connections without a token keep nobody out`() throws {
    let token = AccessToken.test
    defer { server.close() }
    // Some send nothing, others wait for the response to a request without the token.
    let idle = try (0..<300).map { number in
      let client = try RawHTTPClient(port: server.port)
      if number.isMultiple(of: 3) { client.send("GET /api/events HTTP/1.1\r\nHost: lab1\r\n\r\n") }
      return client
    }
    #expect(try RawHTTPClient.request(server.port, "/?token=\(token.text)", host: "lab1").status == 200)
    withExtendedLifetime(idle) {}
  }

  @Test func `a client that does not read gets the latest state later and does not delay others`() throws {
    defer { server.close() }
    let slow = try RawHTTPClient(port: server.port)
    slow.send(eventRequest)
    _ = try slow.read { $0.contains("\ndata: ") }
    // Far more than the system buffers for a connection.
    let text = String(repeating: "x", count: 10_000)
    for number in 0..<2000 {
      server.publish(
        .trials([
          DashboardTrial(
            number: number, id: text, experiment: "size", arm: "cce", reason: number == 1999 ? "the last" : nil)
        ]))
    }
    #expect(try get().status == 200)
    #expect(try slow.read { $0.contains("the last") }.contains("the last"))
  }

  @Test func `clients get the whole state when it has changed`() throws {
    defer { server.close() }
    let client = try RawHTTPClient(port: server.port)
    client.send(eventRequest)
    _ = try client.read { $0.contains("data: ") && $0.hasSuffix("\n\n") }
    server.publish(.trials([DashboardTrial(number: 0, id: "changed", experiment: "size", arm: "cce")]))
    let events = try client.read { $0.contains("changed") && $0.hasSuffix("\n\n") }.split(separator: "\n")
    let state = try DashboardState(json: Data(try #require(events.last).dropFirst("data: ".count).utf8))
    #expect(state.study.name == "synthetic" && state.trials.count == 200 && state.trials[0].id == "changed")
  }

  @Test func `clients receive the final state before the server stops`() throws {
    let client = try RawHTTPClient(port: server.port)
    client.send(eventRequest)
    _ = try client.read { $0.contains("\ndata: ") }
    server.publish(.status(SyntheticSweep.status(planned: 200), .complete))
    server.close()
    #expect(try client.read().contains(#""run_state":"complete""#))
    #expect(throws: RawHTTPClient.Failure.self) { try RawHTTPClient(port: server.port) }
  }

  @Test func `requests before a study is opened get status 503`() throws {
    server.close()
    let server = try DashboardServer(at: WebAddress("127.0.0.1:0"))
    defer { server.close() }
    #expect(try RawHTTPClient.request(server.port, "/api/state").status == 503)
  }

  @Test func `a port in use is reported, and free again after the server has stopped`() throws {
    let address = try WebAddress("127.0.0.1:\(server.port)")
    let error = #expect(throws: HeatsweepError.self) { try DashboardServer(at: address) }
    #expect(
      error?.description
        == "--web \(address): the port is in use; choose another one, or 0 for any free port")
    // Open connections must not keep the port in use.
    let client = try RawHTTPClient(port: server.port)
    client.send(eventRequest)
    _ = try client.read { $0.contains("\ndata: ") }
    server.close()
    try DashboardServer(at: address).close()
    let foreign = #expect(throws: HeatsweepError.self) { try DashboardServer(at: WebAddress("192.0.2.1:8080")) }
    #expect(foreign?.description == "--web 192.0.2.1:8080: not an address of this machine")
  }
}
