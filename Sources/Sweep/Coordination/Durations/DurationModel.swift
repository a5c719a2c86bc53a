/// The duration of a trial as the cost of its arm times the slowness of its host. The factors are found by iterative
/// proportional fitting (Deming and Stephan, 1940). Hosts count as equal unless trials of the same arm tell them apart.
package struct DurationModel: Sendable {
  /// The time that a host has spent on trials of an arm, which need not be whole ones. Both numbers are positive.
  struct Sample: Sendable, Equatable {
    let arm: String
    let host: String
    var trials: Double
    var seconds: Double
  }

  private static let maxIterations = 100

  private var costs: [String: Double] = [:]
  private var slownesses: [String: Double] = [:]
  private let plannedWork: [String: Double]
  private var secondsPerWork = 0.0
  private var meanCost = 0.0
  private var medianSlowness = 1.0

  /// Fails without samples.
  init?(_ samples: [Sample], plannedWork: [String: Double]) {
    guard !samples.isEmpty else { return nil }
    self.plannedWork = plannedWork
    var fitted = samples.map(\.trials)

    /// Makes the fitted seconds of each group sum to the measured ones. Returns the largest relative change.
    func adjust(_ factors: inout [String: Double], of groups: [String: [Int]]) -> Double {
      groups.reduce(0) { change, group in
        let ratio = group.value.reduce(0) { $0 + samples[$1].seconds } / group.value.reduce(0) { $0 + fitted[$1] }
        factors[group.key, default: 1] *= ratio
        for index in group.value {
          fitted[index] *= ratio
        }
        return max(change, abs(ratio - 1))
      }
    }

    let arms = Dictionary(grouping: samples.indices) { samples[$0].arm }
    let hosts = Dictionary(grouping: samples.indices) { samples[$0].host }
    for _ in 0..<Self.maxIterations {
      _ = adjust(&costs, of: arms)
      if adjust(&slownesses, of: hosts) < 0.001 { break }
    }
    let totalCost = samples.reduce(0) { $0 + $1.trials * costs[$1.arm, default: 0] }
    meanCost = totalCost / samples.reduce(0) { $0 + $1.trials }
    secondsPerWork = totalCost / samples.reduce(0) { $0 + $1.trials * plannedWork[$1.arm, default: 1] }
    medianSlowness = slownesses.values.sorted()[(slownesses.count - 1) / 2]
  }

  /// The seconds of a trial on a host whose slowness is 1. For an arm that has not run, its planned work decides.
  func cost(of arm: String) -> Double {
    costs[arm] ?? plannedWork[arm].map { $0 * secondsPerWork } ?? meanCost
  }

  func slowness(of host: String) -> Double {
    slownesses[host] ?? medianSlowness
  }

  func seconds(of arm: String, on host: String) -> Double {
    cost(of: arm) * slowness(of: host)
  }
}
