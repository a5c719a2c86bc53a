import Foundation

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

  var hasBody: Bool { headers["transfer-encoding"] != nil || headers["content-length", default: ["0"]] != ["0"] }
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

  /// The fields except for the date, the length and `Connection: close`, which libmicrohttpd adds.
  var allHeaders: [(key: String, value: String)] {
    // These headers forbid caching, MIME sniffing, referrers, and embedding by other sites.
    let fields = [
      "content-type": contentType, "cache-control": "no-store", "x-content-type-options": "nosniff",
      "referrer-policy": "no-referrer", "cross-origin-resource-policy": "same-origin",
      "content-security-policy": "default-src 'none'",
    ]
    return fields.merging(headers) { $1 }.sorted { $0.key < $1.key }
  }
}
