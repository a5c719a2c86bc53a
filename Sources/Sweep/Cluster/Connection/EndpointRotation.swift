import ZeroMQ

/// The addresses of a coordinator, which a worker tries in turn until one answers.
package struct EndpointRotation {
  /// The time that an address gets in the first round. It doubles with each round, for slow networks.
  private static let initialPatience = Duration.seconds(3)

  package let endpoints: [Endpoint]
  private let maxPatience: Duration
  private var index = 0
  private var patience: Duration
  private var deadline: Duration

  package var current: Endpoint { endpoints[index] }

  /// - Parameters:
  ///   - endpoints: at least one, the preferred one first.
  ///   - maxPatience: the silence after which a worker connects again, also to an address that has answered before.
  package init(_ endpoints: [Endpoint], maxPatience: Duration, at now: Duration) {
    self.endpoints = endpoints
    self.maxPatience = maxPatience
    patience = endpoints.count > 1 ? min(Self.initialPatience, maxPatience) : maxPatience
    deadline = now + patience
  }

  package mutating func didAnswer(at now: Duration) {
    deadline = now + maxPatience
  }

  /// Moves on if the current address was silent for too long. Returns whether it has, even to the same address.
  package mutating func advance(at now: Duration) -> Bool {
    guard now >= deadline else { return false }
    index = (index + 1) % endpoints.count
    if index == 0 { patience = min(patience * 2, maxPatience) }
    deadline = now + patience
    return true
  }
}
