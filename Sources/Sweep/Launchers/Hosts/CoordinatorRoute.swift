/// The route from a host's workers to the coordinator.
package struct CoordinatorRoute: Equatable {
  /// The ZeroMQ endpoint to which the workers connect.
  package let endpoint: String

  /// `nil` if the workers connect directly.
  package private(set) var tunnel: SSHTunnel?

  /// Chooses a direct route if possible, and otherwise a tunnel from `remotePort`.
  /// - Parameters:
  ///   - clientAddress: the address of the ssh client, which is the coordinator's machine, as seen by the host.
  ///   - isDirectRouteBlocked: whether the host's workers have failed to connect directly.
  package init(
    host: HostSettings, coordinatorAddress: (host: String, port: Int), clientAddress: String?, remotePort: Int,
    isDirectRouteBlocked: Bool = false
  ) {
    let bindsAllInterfaces = ["0.0.0.0", "*"].contains(coordinatorAddress.host)
    let isLoopback = coordinatorAddress.host.hasPrefix("127.") || coordinatorAddress.host == "localhost"
    let localAddress = "\(bindsAllInterfaces ? "127.0.0.1" : coordinatorAddress.host):\(coordinatorAddress.port)"
    // The coordinator's socket is IPv4 only.
    let clientIPv4Address = clientAddress?.contains(":") == true ? nil : clientAddress
    let directAddress: String? = bindsAllInterfaces ? clientIPv4Address : coordinatorAddress.host
    let prefersTunnel = host.tunnel ?? (isDirectRouteBlocked || host.jump != nil)
    if host.isLocal {
      endpoint = "tcp://\(localAddress)"
    } else if let directAddress, !isLoopback, !prefersTunnel {
      endpoint = "tcp://\(directAddress):\(coordinatorAddress.port)"
    } else {
      // The host cannot connect back directly, or may not be able to, as behind a jump host.
      endpoint = "tcp://127.0.0.1:\(remotePort)"
      tunnel = SSHTunnel(remotePort: remotePort, target: localAddress)
    }
  }
}

/// A port on a host's loopback interface that ssh forwards to `target`, an `ADDRESS:PORT` as seen from this machine.
package struct SSHTunnel: Equatable {
  package let remotePort: Int
  package let target: String

  /// The argument of ssh's option `-R`.
  var forwarding: String { "127.0.0.1:\(remotePort):\(target)" }

  /// The end of the line that ssh prints if the host does not open the port.
  var refusal: String { "port forwarding failed for listen port \(remotePort)" }
}
