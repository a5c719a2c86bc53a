import Foundation

/// The proxy that libcurl takes from the environment, for error messages. The library does not tell which it has used.
package struct Proxy: CustomStringConvertible {
  /// The proxy's address without its user and password, and the variable that names it.
  package let description: String

  /// Returns `nil` if the address is reached directly.
  package init?(for address: String, environment: [String: String]) {
    guard let url = URL(string: address), let scheme = url.scheme?.lowercased(), let host = url.host()?.lowercased()
    else { return nil }
    let exceptions = environment.firstSet(of: ["no_proxy", "NO_PROXY"])?.value.lowercased() ?? ""
    let domains = exceptions.split { $0 == "," || $0 == " " }.map { $0.trimmingPrefix(".") }
    guard exceptions != "*", !domains.contains(where: { ".\(host)".hasSuffix(".\($0)") }) else { return nil }
    // libcurl ignores HTTP_PROXY, since web servers set it from a header of the request.
    let names = ["\(scheme)_proxy", "all_proxy"].flatMap { [$0, $0.uppercased()] }.filter { $0 != "HTTP_PROXY" }
    guard let (name, value) = environment.firstSet(of: names) else { return nil }
    // The value is not parsed as a URL, since a password may contain characters that should have been escaped.
    let location = value.replacing(/(?s)^(\w+:\/\/)?.*@/) { $0.1 ?? "" }
    description = "the proxy \(location) of \(name)"
  }
}

extension [String: String] {
  /// Returns the first of these environment variables that is not empty.
  func firstSet(of names: [String]) -> (name: String, value: String)? {
    names.map { (name: $0, value: self[$0] ?? "") }.first { !$0.value.isEmpty }
  }
}
