/// Whether workers may run on a host now: within its working hours, with no active user, and with free cores or GPUs.
package enum HostAvailability: Codable, Equatable {
  case available
  case outside(hours: WorkingHours)
  case inUse(user: String)

  /// Other studies have reserved all cores or GPUs. `use` is like "another study (process 7) is using its cores".
  case occupied(use: String?)

  /// The reason why no workers may run, for displays; `nil` if they may.
  var reason: String? {
    switch self {
    case .available: nil
    case .outside(let hours): "runs workers only at \(hours)"
    case .inUse(let user): "\(user) is using it"
    case .occupied(let use): "waiting, since \(use ?? "another study is using it")"
    }
  }
}
