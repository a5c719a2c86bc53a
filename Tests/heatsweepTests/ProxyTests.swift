import Foundation
import TestKit
import Testing

/// Downloads through a proxy that decrypts connections, with a certificate of its own.
@Suite(.enabled(if: Python.withModules("ssl") != nil && access("/usr/bin/openssl", X_OK) == 0, "needs Python, OpenSSL"))
struct ProxyTests {
  /// The proxy prints its port and each decrypted request. It accepts the login `bob:secret`, and has no files.
  private static let script = #"""
    import http.server, ssl, subprocess
    subprocess.run("mkdir trusted && openssl req -x509 -newkey ed25519 -nodes -subj /CN=hub.invalid -keyout key "
                   "-out trusted/proxy.pem && openssl rehash trusted", shell=True, check=True)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain("trusted/proxy.pem", "key")
    class Handler(http.server.BaseHTTPRequestHandler):
        def do_CONNECT(self):
            if self.headers["Proxy-Authorization"] != "Basic Ym9iOnNlY3JldA==":
                return self.send_error(407)
            self.send_response(200)
            self.end_headers()
            with context.wrap_socket(self.connection, server_side=True) as connection:
                print(connection.recv(4096), flush=True)
                connection.sendall(b"HTTP/1.0 404 Not Found\r\n\r\n")
    server = http.server.HTTPServer(("127.0.0.1", 0), Handler)
    print(server.server_port, flush=True)
    server.serve_forever()
    """#

  @Test func `proxy is trusted through REQUESTS_CA_BUNDLE, and errors name it without its password`() throws {
    let sandbox = try StudySandbox()
    let python = URL(filePath: try #require(Python.withModules("ssl")).path)
    let proxy = try ProgramRun(["-c", Self.script], in: sandbox.root, program: python)
    try eventually("the proxy listens: \(proxy.errors)") { proxy.output.hasSuffix("\n") }
    let address = "127.0.0.1:\(proxy.output.dropLast())"

    func expectError(_ text: String, password: String = "secret", bundle: String = "") throws {
      let environment = [
        "HF_ENDPOINT": "https://hub.invalid", "https_proxy": "http://bob:\(password)@\(address)", "no_proxy": "none",
        "REQUESTS_CA_BUNDLE": bundle, "CURL_CA_BUNDLE": bundle.isEmpty ? "" : "ignored", "SSL_CERT_FILE": "",
        "XDG_DATA_HOME": sandbox.root.path,
      ]
      let run = try sandbox.start(["fetch", "lab/tiny.test"], environment: environment)
      try expectSingleLineError(run, [text, "the proxy http://\(address) of https_proxy"])
      #expect(!run.errors.contains(password))
    }

    try expectError("refuses with HTTP status 407", password: "mistyped")
    try expectError("set REQUESTS_CA_BUNDLE")
    try expectError("REQUESTS_CA_BUNDLE is missing.pem", bundle: "missing.pem")
    #expect(!proxy.output.contains("GET"))
    for bundle in ["trusted/proxy.pem", "trusted"] {
      try expectError("HTTP status 404", bundle: bundle)
    }
    #expect(proxy.output.contains("GET /lab/tiny.test/"))
    proxy.signal(SIGKILL)
    try proxy.waitForExit()
    try expectError("cannot download")
  }
}
