import Foundation
import NIOHTTP1

package struct HTTPRequest {
  var method: String

  /// The path and the query, as the client sent them.
  var target: String

  /// The values of all headers, by lower-case name.
  var headers: [String: [String]]

  package init(method: String, target: String, headers: [String: [String]] = [:]) {
    self.method = method
    self.target = target
    self.headers = headers
  }

  /// Rejects requests with a body, since the page never sends any.
  init(_ head: HTTPRequestHead) throws(HTTPError) {
    self.init(method: head.method.rawValue, target: head.uri)
    for (name, value) in head.headers {
      headers[name.lowercased(), default: []].append(value)
    }
    guard headers["transfer-encoding"] == nil, headers["content-length", default: ["0"]] == ["0"] else {
      throw HTTPError(status: 413, reason: "request bodies are not supported")
    }
  }
}

/// The reason why a request is rejected, sent as an error status and one line of text.
package struct HTTPError: Error, Equatable {
  package var status: Int
  package var reason: String

  package init(status: Int, reason: String) {
    self.status = status
    self.reason = reason
  }
}

struct HTTPResponse {
  var status: Int
  var contentType: String

  /// The body; `nil` if a stream follows.
  var body: Data?

  /// Additional fields, which override those that every response has.
  var headers: [String: String] = [:]

  static func plainText(_ status: Int, _ text: String) -> HTTPResponse {
    HTTPResponse(status: status, contentType: "text/plain; charset=utf-8", body: Data("\(text)\n".utf8))
  }

  static let notReady = plainText(503, "the study is loading; try again in a moment")

  var head: HTTPResponseHead {
    // These headers forbid caching, MIME sniffing, referrers, and embedding by other sites.
    var fields = [
      "content-type": contentType, "cache-control": "no-store", "x-content-type-options": "nosniff",
      "referrer-policy": "no-referrer", "cross-origin-resource-policy": "same-origin",
      "content-security-policy": "default-src 'none'", "connection": "close",
    ]
    fields["content-length"] = body.map { "\($0.count)" }
    fields.merge(headers) { $1 }
    let sortedFields = fields.sorted { $0.key < $1.key }.map { ($0.key, $0.value) }
    return HTTPResponseHead(
      version: .http1_1, status: HTTPResponseStatus(statusCode: status), headers: HTTPHeaders(sortedFields))
  }
}
