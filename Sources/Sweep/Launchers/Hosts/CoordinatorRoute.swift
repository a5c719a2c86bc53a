/// The route from a host's workers to the coordinator.
package struct CoordinatorRoute: Equatable {
  package var endpoint: String

  /// The port on the host's loopback interface that ssh forwards to `forwardTarget` on this machine; `nil` if workers
  /// connect directly.
  package var forwardedPort: Int?

  /// The coordinator's `ADDRESS:PORT` as seen from this machine.
  package var forwardTarget: String

  var portForwarding: (port: Int, to: String)? { forwardedPort.map { ($0, forwardTarget) } }

  /// Chooses a direct route if possible, and otherwise a tunnel from `remotePort`.
  /// - Parameter clientAddress: this machine's address as seen by the host.
  package init(
    host: HostSettings, coordinatorAddress: (address: String, port: Int), clientAddress: String?, remotePort: Int
  ) {
    let bindsAllInterfaces = ["0.0.0.0", "*"].contains(coordinatorAddress.address)
    let isLoopback = coordinatorAddress.address.hasPrefix("127.") || coordinatorAddress.address == "localhost"
    forwardTarget = "\(bindsAllInterfaces ? "127.0.0.1" : coordinatorAddress.address):\(coordinatorAddress.port)"
    // The coordinator's socket is IPv4 only.
    let clientIPv4Address = clientAddress?.contains(":") == true ? nil : clientAddress
    let directAddress: String? = bindsAllInterfaces ? clientIPv4Address : coordinatorAddress.address
    if host.isLocal {
      endpoint = "tcp://\(forwardTarget)"
    } else if let directAddress, !isLoopback, !host.tunnel, host.jump == nil {
      // A host behind a jump host may not be able to connect back.
      endpoint = "tcp://\(directAddress):\(coordinatorAddress.port)"
    } else {
      endpoint = "tcp://127.0.0.1:\(remotePort)"
      forwardedPort = remotePort
    }
  }
}
