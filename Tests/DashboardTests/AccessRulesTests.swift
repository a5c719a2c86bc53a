import Dashboard
import Files
import Testing

struct AccessRulesTests {
  private static func request(
    _ target: String = "/", host: String? = "127.0.0.1:8080", method: String = "GET", cookies: [String] = []
  ) -> HTTPRequest {
    HTTPRequest(method: method, target: target, headers: ["host": host.map { [$0] } ?? [], "cookie": cookies])
  }

  private static func status(_ request: HTTPRequest, _ rules: AccessRules) -> Int {
    do {
      _ = try rules.authorize(request)
      return 200
    } catch {
      return error.status
    }
  }

  @Test(arguments: ["127.0.0.1:8080", "localhost:8080", "lab1:8080", "evil.example"])
  func `the token is required on every host`(host: String) {
    let rules = AccessRules(token: .test)
    #expect(Self.status(Self.request(host: host), rules) == 401)
    #expect(Self.status(Self.request(authorized("/"), host: host), rules) == 200)
  }

  @Test func `exactly one Host header is required`() {
    let rules = AccessRules(token: .test)
    #expect(Self.status(Self.request(host: nil), rules) == 400)
    let two = HTTPRequest(method: "GET", target: "/", headers: ["host": ["localhost", "evil.example"]])
    #expect(Self.status(two, rules) == 400)
  }

  @Test(arguments: ["HEAD", "POST", "PUT", "DELETE", "OPTIONS", "CONNECT", "get", "PRI"])
  func `methods other than GET are rejected`(method: String) {
    #expect(Self.status(Self.request(method: method), AccessRules(token: .test)) == 405)
  }

  @Test func `the token is required in the query`() throws {
    let token = AccessToken()
    let rules = AccessRules(token: token)
    let wrong = String(token.text.dropLast()) + (token.text.hasSuffix("0") ? "1" : "0")
    for target in [
      "/", "/api/state", "/?token=", "/?token=\(wrong)", "/?token=\(token.text)0", "/?Token=\(token.text)",
      "/#\(token.text)",
    ] {
      #expect(Self.status(Self.request(target), rules) == 401, "\(target)")
    }
    #expect(Self.status(Self.request(cookies: ["heatsweep-8080=\(token.text)"]), rules) == 401)
    #expect(try rules.authorize(Self.request("/?a=b&token=\(token.text)", host: "lab1:8080")) == "/")
    // The first of repeated fields counts.
    #expect(Self.status(Self.request("/?token=\(wrong)&token=\(token.text)"), rules) == 401)
  }

  @Test func `only 64 lower-case hexadecimal digits are a token`() {
    #expect(AccessToken() != AccessToken())
    #expect(AccessToken(AccessToken().text) != nil)
    for text in [
      "", "abc", String(repeating: "g", count: 64), String(repeating: "A", count: 64),
      String(repeating: "0", count: 65),
    ] {
      #expect(AccessToken(text) == nil)
    }
    let token = AccessToken()
    #expect(token.matches(token.text) && !token.matches("") && !token.matches(token.text + "0"))
  }

  @Test(arguments: [
    ("8080", "127.0.0.1", 8080, true), ("0", "127.0.0.1", 0, true), ("127.0.0.1:80", "127.0.0.1", 80, true),
    ("localhost:9", "localhost", 9, true), ("0.0.0.0:65535", "0.0.0.0", 65535, false),
    ("192.168.1.7:8080", "192.168.1.7", 8080, false),
  ])
  func `valid addresses are parsed`(text: String, host: String, port: Int, isLoopback: Bool) throws {
    let address = try WebAddress(text)
    #expect(address.host == host && address.port == port && address.isLoopback == isLoopback)
  }

  @Test(arguments: [
    "", ":", ":8080", "8080:", "65536", "-1", "+80", "127.0.0.1", "127.0.0.1:99999999999999999999", "127.1:80",
    "::1:80", "[::1]:80",
    "[127.0.0.1]:80", "[::1]", "[]:80", "lab1:80", "http://127.0.0.1:80", "127.0.0.1:8 0", "127.0.0.1:٨٠",
    "256.0.0.1:80",
  ])
  func `invalid addresses are reported`(text: String) {
    let error = #expect(throws: HeatsweepError.self) { try WebAddress(text) }
    #expect(error?.description.hasPrefix("--web \(text): expected ") == true)
  }
}
