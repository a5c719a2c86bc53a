import Documents
import Files
import Foundation
import ZeroMQ

/// A user-specified address at which workers can reach a coordinator.
package struct AdvertisedAddress: Sendable {
  /// A host name, an IPv4 address, or the name of a network interface.
  fileprivate let host: String

  /// The port; `nil` for the one on which the coordinator listens.
  fileprivate let port: Int?

  /// - Parameter text: `HOST` or `HOST:PORT`.
  package init(_ text: String) throws {
    guard let match = text.wholeMatch(of: /([A-Za-z0-9][A-Za-z0-9._\-]{0,252})(?::([0-9]{1,5}))?/),
      (1...65_535).contains(match.2.flatMap { Int($0) } ?? 1)
    else { throw HeatsweepError("--advertise \(text): expected HOST, HOST:PORT or a network interface such as ib0") }
    host = String(match.1)
    port = match.2.flatMap { Int($0) }
  }
}

/// A network interface with an IPv4 address, which is the only kind that the sockets use.
package struct NetworkInterface: Sendable {
  let name: String
  let address: String

  package init(name: String, address: String) {
    self.name = name
    self.address = address
  }

  /// The interfaces of this machine that are up.
  package static var all: [NetworkInterface] {
    var list: UnsafeMutablePointer<ifaddrs>?
    guard getifaddrs(&list) == 0, let list else { return [] }
    defer { freeifaddrs(list) }
    // The pointers are valid until the list is freed.
    return sequence(first: list) { $0.pointee.ifa_next }.compactMap { entry in
      guard let address = entry.pointee.ifa_addr, address.pointee.sa_family == AF_INET,
        entry.pointee.ifa_flags & UInt32(IFF_UP) != 0
      else { return nil }
      // An address of this family is a `sockaddr_in`.
      let number = UInt32(bigEndian: UnsafeRawPointer(address).loadUnaligned(as: sockaddr_in.self).sin_addr.s_addr)
      let text = [24, 16, 8, 0].map { (shift: UInt32) in "\(number >> shift & 0xFF)" }.joined(separator: ".")
      return NetworkInterface(name: String(cString: entry.pointee.ifa_name), address: text)
    }
  }
}

extension Endpoint {
  /// Returns the addresses that workers try for a coordinator that listens here: those that the user has given, and
  /// for a wildcard address the name of the host and the addresses of its interfaces.
  package func addresses(given: [AdvertisedAddress], host: String, interfaces: [NetworkInterface]) -> [Endpoint] {
    guard case .tcp(let bound, let port) = transport else { return [self] }
    var addresses = given.map { address in
      let host = interfaces.first { $0.name == address.host }?.address ?? address.host
      return (host: host, port: address.port ?? port)
    }
    if advertised(host: host) == self {
      addresses.append((bound, port))
    } else {
      // On other machines, a loopback address leads to other programs. It is for a machine without a network.
      let external = interfaces.filter { !$0.address.hasPrefix("127.") }
      addresses += ([host] + (external.isEmpty ? interfaces : external).map(\.address)).map { ($0, port) }
    }
    return addresses.map { Endpoint(.tcp(host: $0.host, port: $0.port)) }.uniqued()
  }
}
