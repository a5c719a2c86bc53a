import Dashboard

extension AccessToken {
  /// The token of the servers in these tests.
  static let test = AccessToken()
}

extension DashboardServer {
  var port: Int { address.port }

  /// The URL without the token.
  var bareURL: String { address.url(on: "localhost") }

  var testURL: String { authorized(bareURL) }
}

/// Returns a path or URL with the token of the tests.
func authorized(_ target: String) -> String {
  "\(target)\(target.contains("?") ? "&" : "?")token=\(AccessToken.test.text)"
}
