import Files
import Glibc

/// Decides which requests may see the dashboard, independently of sockets.
package struct AccessRules: Sendable {
  /// The token that every request needs, also on a loopback address, which all users of a machine can reach. It is
  /// never put into a cookie, which browsers send to all ports of a host.
  let token: AccessToken

  /// Whether POST requests are allowed, if they come from the page itself.
  private let acceptsChanges: Bool

  package init(token: AccessToken, acceptsChanges: Bool = false) {
    self.token = token
    self.acceptsChanges = acceptsChanges
  }

  /// - Returns: the path without the query.
  package func authorize(_ request: HTTPRequest) throws(HTTPError) -> String {
    let isChange = acceptsChanges && request.method == "POST"
    guard request.method == "GET" || isChange else { throw HTTPError(status: 405, reason: "only GET is supported") }
    let hosts = request.headers["host", default: []]
    guard hosts.count == 1, let host = hosts.first else {
      throw HTTPError(status: 400, reason: "expected one Host header")
    }
    // Browsers state the origin of every POST request, so that other websites cannot change anything.
    let origins = request.headers["origin", default: []]
    guard !isChange || origins == ["http://\(host)"] || origins == ["https://\(host)"] else {
      throw HTTPError(status: 403, reason: "changes are only accepted from the page itself")
    }
    let (path, query) = Self.pathAndQuery(of: request.target)
    if let given = query["token"], token.matches(given) { return path }
    throw HTTPError(
      status: 401, reason: "missing or wrong token: open the full address that heatsweep prints, with its token")
  }

  /// The first of repeated fields counts.
  static func pathAndQuery(of target: String) -> (path: String, query: [String: String]) {
    let parts = target.split(separator: "?", maxSplits: 1, omittingEmptySubsequences: false)
    var query: [String: String] = [:]
    for field in parts.dropFirst().first?.split(separator: "&") ?? [] {
      let pair = field.split(separator: "=", maxSplits: 1, omittingEmptySubsequences: false)
      guard pair.count == 2, query[String(pair[0])] == nil else { continue }
      query[String(pair[0])] = String(pair[1])
    }
    return (String(parts.first ?? ""), query)
  }
}

/// Gives access to a page: 64 hexadecimal digits.
package struct AccessToken: Sendable, Equatable {
  package let text: String

  package init() {
    text = (0..<64).map { _ in String(UInt8.random(in: 0..<16), radix: 16) }.joined()
  }

  package init?(_ text: String) {
    let hexadecimalDigits = "0123456789abcdef".utf8
    guard text.utf8.count == 64, text.utf8.allSatisfy({ hexadecimalDigits.contains($0) }) else { return nil }
    self.text = text
  }

  /// Compares in constant time, so that the time taken reveals nothing about the token.
  package func matches(_ guess: some StringProtocol) -> Bool {
    let expected = Array(text.utf8)
    let actual = Array(guess.utf8)
    guard expected.count == actual.count else { return false }
    var differingBits: UInt8 = 0
    for (expectedByte, actualByte) in zip(expected, actual) {
      differingBits |= expectedByte ^ actualByte
    }
    return differingBits == 0
  }
}

/// The address that the dashboard listens on: `8080`, `127.0.0.1:8080` or `localhost:8080`. Port 0 is any free port.
package struct WebAddress: Sendable, Equatable, CustomStringConvertible {
  /// An IPv4 address or `localhost`.
  package let host: String

  package private(set) var port: Int

  /// A port alone means the loopback interface. Throws `HeatsweepError`.
  package init(_ text: String) throws {
    func invalid(_ expected: String) -> HeatsweepError {
      HeatsweepError("--web \(text): expected \(expected)")
    }

    var host = "127.0.0.1"
    var digits = text[...]
    if let colon = text.lastIndex(of: ":") {
      host = String(text[..<colon])
      digits = text[text.index(after: colon)...]
    }
    guard !digits.isEmpty, digits.utf8.allSatisfy({ "0123456789".utf8.contains($0) }) else {
      throw invalid("PORT or ADDRESS:PORT")
    }
    guard let port = Int(digits), (0...65535).contains(port) else { throw invalid("a port between 0 and 65535") }
    guard host == "localhost" || Self.isIPv4(host) else {
      throw invalid("an IPv4 address or localhost before the port")
    }
    self.host = host
    self.port = port
  }

  /// Whether only this machine can connect (127.0.0.0/8, RFC 6890).
  package var isLoopback: Bool { host == "localhost" || host.hasPrefix("127.") }

  package var description: String { "\(host):\(port)" }

  package func with(port: Int) -> WebAddress {
    var address = self
    address.port = port
    return address
  }

  /// Returns the URL of the page, without its token.
  /// - Parameter machine: the name of the server's machine, which stands for all of its interfaces.
  package func url(on machine: String) -> String {
    "http://\(host == "0.0.0.0" ? machine : host):\(port)/"
  }

  private static func isIPv4(_ text: String) -> Bool {
    var address = in_addr()
    return inet_pton(AF_INET, text, &address) == 1
  }
}
