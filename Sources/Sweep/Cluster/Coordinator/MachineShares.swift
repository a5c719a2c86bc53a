/// Divides a machine's cores or GPUs among the studies of a user, without files or a clock.
///
/// A free part goes to the waiting study that has least (max-min fairness). A study that has more yields: its workers
/// exit when their trials end. So no training is lost, and studies take turns if there are more of them than cores.
package struct MachineShares: Codable, Sendable {
  /// What a study has on the machine, and what it asks for.
  package struct Demand: Equatable, Sendable {
    /// The number of worker processes, including those that are about to exit.
    package var runningCount: Int

    /// The number of further workers that could start now.
    package var readyCount: Int

    /// Whether trials wait for a worker. If not, the study takes only what no other study asks for.
    package var hasPendingTrials: Bool

    /// The number of workers of all studies for which other users leave room.
    package var maxWorkers: Int

    package init(runningCount: Int, readyCount: Int, hasPendingTrials: Bool, maxWorkers: Int = .max) {
      self.runningCount = runningCount
      self.readyCount = readyCount
      self.hasPendingTrials = hasPendingTrials
      self.maxWorkers = maxWorkers
    }
  }

  /// The answer to a `Demand`.
  package struct Grant: Equatable, Sendable {
    package var startCount = 0

    /// The number of running workers that exceed `Demand.maxWorkers`.
    package var excessCount = 0

    /// Whether the study's workers have to exit when their trials end.
    package var mustYield = false

    /// A clause that names the largest other study, if that has workers and the machine is too small for both.
    package var competition: String?

    package init() {}
  }

  private struct Claim: Codable {
    let study: String
    var units: Int
    let unitsPerWorker: Int
    let capacity: Int

    /// The units of all studies for which other users leave room, as this study sees it.
    let limit: Int

    var waitingSince: Duration?
    let time: Duration

    /// The lowest rank gets the next worker: a study without any, or else the one that then has least.
    var rank: Int { units == 0 ? 0 : units + unitsPerWorker }
  }

  /// The time after which a claim lapses unless it is renewed, since its process may have been killed.
  static let lifetime = Duration.seconds(15)

  private var claims: [String: Claim] = [:]

  package init() {}

  /// Records the demand of a study, and returns what it has to do. The granted workers count as running.
  /// - Parameters:
  ///   - id: identifies the study's launcher on this machine, also after a restart.
  ///   - now: a monotonic time that all processes of the machine share.
  package mutating func update(
    _ demand: Demand, of id: String, for reservation: ResourceReservation, at now: Duration
  ) -> Grant {
    claims = claims.filter { (now - Self.lifetime...now).contains($0.value.time) }
    let previous = claims.removeValue(forKey: id)
    let others = claims.sorted { $0.key < $1.key }.map(\.value)
    let size = reservation.unitsPerWorker
    // Studies may have different quotas of cores. They have to agree on when the machine is full, or else one would
    // yield a part that the other does not take.
    let capacity = others.map(\.capacity).reduce(reservation.capacity, max)
    let limit = min(demand.maxWorkers, .max / size) * size
    var own = Claim(
      study: reservation.study, units: demand.runningCount * size, unitsPerWorker: size, capacity: reservation.capacity,
      limit: limit, time: now)
    var total = others.reduce(own.units) { $0 + $1.units }
    // A study that is held back by a stricter limit of its own could not use what this one gives up.
    let waiting = others.filter {
      $0.waitingSince != nil && ($0.limit >= limit || total + $0.unitsPerWorker <= $0.limit)
    }
    // A study that has just had its turn goes to the end of the line.
    let since = previous?.units == own.units ? previous?.waitingSince ?? now : now
    var grant = Grant()
    if total > limit { grant.excessCount = demand.runningCount - demand.runningCount * limit / total }
    while grant.startCount < demand.readyCount, total + size <= limit {
      let isFirst = waiting.allSatisfy {
        demand.hasPendingTrials && (own.rank, since) < ($0.rank, $0.waitingSince ?? now)
      }
      let mayStart = reservation.isRequired ? isFirst && total + size <= capacity : isFirst || previous == nil
      guard mayStart else { break }
      grant.startCount += 1
      own.units += size
      total += size
    }
    let lacksWorkers = grant.startCount < demand.readyCount
    if lacksWorkers, demand.hasPendingTrials { own.waitingSince = grant.startCount > 0 ? now : since }
    grant.mustYield = waiting.contains {
      total + $0.unitsPerWorker > min(limit, capacity) && ($0.rank < own.units || !demand.hasPendingTrials)
    }
    if lacksWorkers || total > capacity, let largest = others.max(by: { $0.units < $1.units }), largest.units > 0 {
      grant.competition = "\(largest.study) is using its \(reservation.resource.rawValue)"
    }
    if own.units > 0 || own.waitingSince != nil { claims[id] = own }
    return grant
  }
}
