/// The route from a host's workers to the coordinator.
package struct CoordinatorRoute: Equatable {
  /// The ZeroMQ endpoint to which the workers connect.
  package let endpoint: String

  /// `nil` if the workers connect directly.
  package private(set) var tunnel: SSHTunnel?

  /// Chooses a direct route if possible, and otherwise a tunnel from `remotePort`.
  /// - Parameter clientAddress: this machine's address as seen by the host.
  package init(
    host: HostSettings, coordinatorAddress: (address: String, port: Int), clientAddress: String?, remotePort: Int
  ) {
    let bindsAllInterfaces = ["0.0.0.0", "*"].contains(coordinatorAddress.address)
    let isLoopback = coordinatorAddress.address.hasPrefix("127.") || coordinatorAddress.address == "localhost"
    let localAddress = "\(bindsAllInterfaces ? "127.0.0.1" : coordinatorAddress.address):\(coordinatorAddress.port)"
    // The coordinator's socket is IPv4 only.
    let clientIPv4Address = clientAddress?.contains(":") == true ? nil : clientAddress
    let directAddress: String? = bindsAllInterfaces ? clientIPv4Address : coordinatorAddress.address
    if host.isLocal {
      endpoint = "tcp://\(localAddress)"
    } else if let directAddress, !isLoopback, !host.tunnel, host.jump == nil {
      // A host behind a jump host may not be able to connect back.
      endpoint = "tcp://\(directAddress):\(coordinatorAddress.port)"
    } else {
      endpoint = "tcp://127.0.0.1:\(remotePort)"
      tunnel = SSHTunnel(remotePort: remotePort, target: localAddress)
    }
  }
}

/// A port on a host's loopback interface that ssh forwards to `target`, an `ADDRESS:PORT` as seen from this machine.
package struct SSHTunnel: Equatable {
  package let remotePort: Int
  package let target: String
}
