/// Whether workers may run on a host now, or else why not.
package enum HostAvailability: Codable, Equatable {
  case available

  /// `until` is a date and a time in the host's time zone.
  case paused(user: String, until: String)

  case outside(hours: WorkingHours)
  case inUse(user: String)

  /// The processes of other users leave no core free. `user` has the largest part.
  case loaded(user: String)

  case diskFull(directory: String)
  case lacksGPU(reason: String)

  /// The user's other studies have all cores or GPUs; see `MachineShares.Grant.competition`.
  case occupied(competition: String)

  /// The reason why no workers may run, for displays; `nil` if they may.
  var reason: String? {
    switch self {
    case .available: nil
    case .paused(let user, let until): "paused by \(user) until \(until)"
    case .outside(let hours): "runs workers only at \(hours)"
    case .inUse(let user): "\(user) is using it"
    case .loaded(let user): "the programs of \(user) are using its cores"
    case .diskFull(let directory): "its disk is full, so it gets no trials until there is space in \(directory)"
    case .lacksGPU(let reason): "cannot run workers: \(reason)"
    case .occupied(let competition): "waiting, since \(competition)"
    }
  }
}
