import Dashboard
import Downloads
import Foundation
import Testing

/// Downloads from the dashboard's server, which serves a page at `/` and nothing else.
final class FileDownloadTests {
  private static let page = String(repeating: "page ", count: 100_000)

  private let server: DashboardServer
  private let token = AccessToken()
  private let target = FileManager.default.temporaryDirectory.appending(path: "download-\(UUID())")

  init() throws {
    server = try DashboardServer(at: WebAddress("127.0.0.1:0"))
    server.open(EditablePage(styles: [], scripts: [], html: { Self.page }, change: { _ in "" }), token: token)
  }

  deinit {
    server.close()
    try? FileManager.default.removeItem(at: target)
  }

  private func url(of path: String = "") -> String {
    "\(server.address.url(on: "localhost"))\(path)?token=\(token.text)"
  }

  @Test func `file is written, and its progress is reported`() throws {
    var receivedBytes = 0
    try FileDownload(from: url()) { receivedBytes = $0 }.write(to: target)
    #expect(try String(contentsOf: target, encoding: .utf8) == Self.page)
    #expect(receivedBytes == Self.page.utf8.count)
  }

  @Test func `missing file is an error and leaves no file`() {
    let download = FileDownload(from: url(of: "missing"))
    let error = #expect(throws: DownloadError.self) { try download.write(to: target) }
    #expect(error?.description.contains("HTTP") == true)
    #expect(!FileManager.default.fileExists(atPath: target.path))
  }

  @Test(
    arguments: [
      (["https_proxy": "http://bob:p@s/s@gate:3128", "HTTPS_PROXY": "other"], "http://gate:3128 of https_proxy"),
      (["https_proxy": "", "ALL_PROXY": "bob:secret@gate", "no_proxy": "ample.org"], "gate of ALL_PROXY"),
      (["https_proxy": "gate", "NO_PROXY": "localhost, .example.org"], nil),
      (["https_proxy": "gate", "no_proxy": "*"], nil), (["http_proxy": "gate"], nil),
    ] as [([String: String], String?)])
  func `proxy is named without its login, unless it is not used`(environment: [String: String], text: String?) {
    let proxy = Proxy(for: "https://hub.example.org/file", environment: environment)
    #expect(proxy?.description == text.map { "the proxy \($0)" })
  }

  @Test func `server that is not running is an error`() {
    server.close()
    #expect(throws: DownloadError.self) { try FileDownload(from: url()).write(to: target) }
  }
}
