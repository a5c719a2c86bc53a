import Foundation
import TestKit
import Testing

/// The link of a page as a command prints it: with its token, or with the path of the token's file.
struct PrintedLink: Equatable {
  let port: Int
  let token: String

  var query: String { "?token=\(token)" }

  var url: String { "http://127.0.0.1:\(port)/\(query)" }

  /// Waits until the program has printed a link.
  init(of run: ProgramRun) throws {
    let pattern = /http:\/\/[^\/]+:(\d+)\/\?token=(?:([0-9a-f]{64})|TOKEN with the TOKEN in (.+), which)/
    try eventually("a link is printed; the program wrote: \(run.errors)") {
      (run.output + run.errors).contains(pattern) || !run.isRunning
    }
    let match = try #require((run.output + run.errors).firstMatch(of: pattern), "\(run.errors)")
    port = try #require(Int(match.1))
    token = String(try match.2 ?? String(contentsOfFile: String(match.3 ?? ""), encoding: .utf8).prefix(64))
  }

  /// Sends a GET request with the token.
  func get(_ path: String) throws -> RawHTTPClient.Response {
    try RawHTTPClient.request(port, path + query)
  }
}
