/// Whether workers may run on a host at the moment: not outside its working hours, nor while a user is active on it.
package enum HostAvailability: Codable, Equatable {
  case available
  case outside(hours: WorkingHours)
  case inUse(user: String)

  /// Other studies have reserved all cores or GPUs. `use` is a clause that names one of them, if one is known.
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
