import Launchers
import TestKit
import Testing
import ZeroMQ

@Suite struct ConnectionTableTests {
  @Test func `established connections are found in the kernel table`() {
    let table = """
        sl  local_address rem_address   st tx_queue rx_queue tr tm->when retrnsmt   uid  timeout inode
         0: 0100007F:0016 00000000:0000 0A 00000000:00000000 00:00000000 00000000     0        0 1 1
         1: D12F12C6:9C40 D22F12C6:15B3 01 00000000:00000000 00:00000000 00000000     0        0 2 1
         2: D12F12C6:9C41 D22F12C6:15B4 02 00000000:00000000 00:00000000 00000000     0        0 2 1
      """
    #expect(ConnectionTable.hasConnection(toPort: 5555, in: table))
    // Not yet established, listening, or a local port.
    for port in [5556, 22, 0, 40_000] {
      #expect(!ConnectionTable.hasConnection(toPort: port, in: table))
    }
  }

  /// The kernel returns a long table in several parts.
  @Test func `connections are found in a long kernel table`() throws {
    let context = try Context()
    let listeners = try (0..<60).map { _ in
      let socket = try Socket(.router, in: context)
      try socket.bind("tcp://127.0.0.1:*")
      return socket
    }
    let ports = try listeners.map { listener in
      try #require(listener.lastEndpoint.split(separator: ":").last.flatMap { Int($0) })
    }
    let clients = try ports.map { try RawHTTPClient(port: $0) }
    withExtendedLifetime((listeners, clients)) {
      for port in ports {
        #expect(ConnectionTable.hasConnection(toPort: port))
      }
    }
  }
}
