import Randomness

/// Chooses the `CoordinatorRoute` of a host's workers, and learns from those that have failed.
struct RouteSelector {
  /// The ports for tunnels. They are below the ephemeral ports, which the system assigns to other connections.
  private static let tunnelPorts = 20_000...29_999

  /// The number of refused random ports after which none will be accepted.
  private static let maxRefusals = 3

  private let coordinatorAddress: (host: String, port: Int)
  private var random: SplitMix64
  private var remotePort: Int

  /// The number of refused tunnels since a worker has last connected, or the settings have changed.
  var refusalCount = 0

  /// Whether workers have failed to connect directly, and tunnels are still worth trying.
  private var isDirectRouteBlocked = false

  /// The tunnel of the latest route; `nil` if it is direct, or was refused.
  private(set) var tunnel: SSHTunnel?

  init(coordinatorAddress: (host: String, port: Int), seed: UInt64) {
    self.coordinatorAddress = coordinatorAddress
    random = SplitMix64(seed: seed)
    remotePort = Int.random(in: Self.tunnelPorts, using: &random)
  }

  /// Returns the route for the next agent; `nil` if only a tunnel would do, and the host file forbids it.
  mutating func next(for host: HostSettings, clientAddress: String?) -> CoordinatorRoute? {
    let route = CoordinatorRoute(
      host: host, coordinatorAddress: coordinatorAddress, clientAddress: clientAddress, remotePort: remotePort,
      isDirectRouteBlocked: isDirectRouteBlocked)
    tunnel = route.tunnel
    return tunnel != nil && host.tunnel == false ? nil : route
  }

  /// Looks for a refusal of the tunnel in the standard error of ssh, and returns its description once.
  mutating func refusal(in errors: String) -> String? {
    guard let refused = tunnel, errors.contains(refused.refusal) else { return nil }
    tunnel = nil
    // A stale ssh session may still hold the port. If the host allows no tunnels, the direct route may recover.
    remotePort = Int.random(in: Self.tunnelPorts, using: &random)
    refusalCount += 1
    if refusalCount >= Self.maxRefusals { isDirectRouteBlocked = false }
    return "no tunnel: its port \(refused.remotePort) is in use, or its sshd needs `AllowTcpForwarding yes`"
  }

  /// Records that the direct route is blocked. Returns whether the next route is a tunnel.
  mutating func fallBackToTunnel(for host: HostSettings) -> Bool {
    isDirectRouteBlocked = host.tunnel != false && refusalCount < Self.maxRefusals
    return isDirectRouteBlocked
  }
}
