import Foundation

/// The kernel's table of TCP connections, which shows whether workers are connected to their coordinator.
package enum ConnectionTable {
  /// Returns whether the text of `/proc/net/tcp` has an established connection to a remote port. Its lines look like
  /// `0: 0100007F:9C40 D12F12C6:15B3 01 ...`: number, local address, remote address, and state (01 if established).
  package static func hasConnection(toPort port: Int, in table: String) -> Bool {
    table.contains(String(format: ":%04X 01 ", port))
  }

  /// Whether there is an established connection to a port, at any address.
  package static func hasConnection(toPort port: Int) -> Bool {
    ["tcp", "tcp6"].contains { name in
      // The kernel returns only one page per read, and `Data(contentsOf:)` would stop after the first read.
      let table = try? FileHandle(forReadingAtPath: "/proc/self/net/\(name)")?.readToEnd()
      return hasConnection(toPort: port, in: String(decoding: table ?? Data(), as: UTF8.self))
    }
  }
}
