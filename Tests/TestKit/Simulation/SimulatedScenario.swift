import Coordination
import Foundation
import Randomness

/// A random sweep with random faults, determined by a seed.
package struct SimulatedScenario: Sendable, CustomStringConvertible {
  package let seed: UInt64
  package var trials: [SimulatedTrial]
  package var workers: Int

  /// The number of hosts that the workers run on.
  package var hosts = 1

  package var faults: SimulatedFaults

  package var timing: Timing
  package var timeLimits = TimeLimits()

  /// Whether the time limits continue after a restart of the coordinator, and idle workers leave.
  package var isOnSlurm = false

  /// By trial, the second at which a user cancels it.
  package var cancellations: [Int: Double] = [:]

  /// See `CoordinatorStateMachine.Configuration.order`.
  package var order: [Int] = []

  /// Up to 8 trials on up to 4 workers, with all kinds of faults.
  package init(seed: UInt64) {
    self.seed = seed
    var random = SplitMix64(seed: seed)
    trials = (0..<Int.random(in: 1...8, using: &random)).map { _ in SimulatedTrial.random(using: &random) }
    workers = Int.random(in: 1...4, using: &random)
    hosts = Int.random(in: 1...workers, using: &random)
    faults = SimulatedFaults.random(using: &random)
    timing = Self.timing
    isOnSlurm = seed % 4 == 2
    if seed % 5 == 1, hosts > 1 { faults.hostFaults[1] = .isSlow(factor: 5) }
    if random.happens(0.5) { order = trials.indices.shuffled(using: &random) }
    if random.happens(0.2) { timeLimits.trial = .seconds(random.integer(in: 5...60)) }
    if random.happens(0.1) { timeLimits.study = .seconds(random.integer(in: 10...200)) }
    let hasCancellations = random.happens(0.3)
    let sharedFileCount = random.happens(0.4) ? random.integer(in: 1...6) : 0
    for number in trials.indices {
      if hasCancellations, random.happens(0.4) { cancellations[number] = Double(random.integer(in: 0...60)) }
      if random.happens(0.8) { trials[number].sharedFileCount = sharedFileCount }
    }
    guard random.happens(0.1) else { return }
    for number in trials.indices {
      trials[number].isTestChunk = true
      trials[number].sharedFileCount = 0
    }
  }

  package init(
    seed: UInt64, trials: [SimulatedTrial], workers: Int, hosts: Int = 1, faults: SimulatedFaults = SimulatedFaults()
  ) {
    self.seed = seed
    self.trials = trials
    self.workers = workers
    self.hosts = hosts
    self.faults = faults
    timing = Self.timing
  }

  /// The default timing, with a shorter timeout for stalled trials.
  private static var timing: Timing {
    var timing = Timing()
    timing.stallTimeout = .seconds(120)
    timing.stopTimeout = .seconds(20)
    return timing
  }

  /// A description in several lines.
  package var description: String {
    let behaviors = trials.enumerated().map {
      "  trial \($0): \($1.behavior), \($1.seconds) s, \($1.sharedFileCount) shared files"
    }
    let title = "seed \(seed): \(workers) workers on \(hosts) hosts, \(faults)"
    return ([title, "  \(timeLimits), on Slurm: \(isOnSlurm)"] + behaviors).joined(separator: "\n")
  }

  /// The cluster in its initial state.
  package var cluster: SimulatedCluster {
    var cluster = SimulatedCluster(
      seed: seed, trials: trials, workers: workers, hosts: hosts, faults: faults, timing: timing)
    cluster.timeLimits = timeLimits
    cluster.order = order
    cluster.isOnSlurm = isOnSlurm
    for (trial, seconds) in cancellations.sorted(by: { $0.key < $1.key }) {
      cluster.schedule.add(.cancels(trial: trial), at: .seconds(seconds))
    }
    return cluster
  }

  /// Runs the simulation.
  package func history() throws -> History {
    var cluster = cluster
    try cluster.run()
    return cluster.history
  }

  /// The invariants that a history of this scenario violates.
  package func violations(in history: History) -> [HistoryViolation] {
    let checker = HistoryChecker(
      trials: trials, hosts: hosts, timing: timing, timeLimits: timeLimits)
    return checker.violations(in: history)
  }
}

/// The behavior of a trial, independent of the worker.
package struct SimulatedTrial: Sendable {
  package enum Behavior: Sendable, Equatable {
    case succeeds
    case diverges

    /// Fails this many times.
    case fails(times: Int)

    /// Crashes the worker's process this many times.
    case crashes(times: Int)

    /// Uses all memory, so that the worker's process is killed, as if by somebody else.
    case isKilled

    /// Stalls and ignores requests to stop, until a failure has been counted.
    case hangs

    /// Gives another result with every training, as on a faulty machine.
    case isNotReproducible

    /// Whether the trial ends the worker's process after this many earlier failures.
    func crashes(after failures: Int) -> Bool {
      if case .crashes(let times) = self {
        failures < times
      } else {
        false
      }
    }

    /// Whether the trial fails after this many earlier failures.
    func fails(after failures: Int) -> Bool {
      if case .fails(let times) = self {
        failures < times
      } else {
        false
      }
    }
  }

  package var seconds: Double
  package var behavior: Behavior

  /// The minimum size in bytes of its checkpoints, its weights and the payload of its result.
  package var fileSize: Int

  /// The number of files that it needs before training. They are the same for all trials.
  package var sharedFileCount: Int

  /// Whether it is a part of an external test, which has neither checkpoints nor weights.
  package var isTestChunk = false

  package init(seconds: Double, behavior: Behavior, fileSize: Int = 0, sharedFileCount: Int = 0) {
    self.sharedFileCount = sharedFileCount
    self.seconds = seconds
    self.behavior = behavior
    self.fileSize = fileSize
  }

  package static func random(using random: inout SplitMix64) -> SimulatedTrial {
    let seconds = Double.random(in: 0.1...20, using: &random)
    let behavior: Behavior =
      switch Int.random(in: 0..<20, using: &random) {
      case 0, 1: .diverges
      case 2, 3: .fails(times: 1)
      case 4: .fails(times: .max)
      case 5: .crashes(times: 1)
      case 6: .crashes(times: .max)
      case 7: .hangs
      case 8: .isNotReproducible
      case 9: .isKilled
      default: .succeeds
      }
    return SimulatedTrial(seconds: seconds, behavior: behavior)
  }

  /// Training steps, with a checkpoint after each of them except the last.
  var steps: Int { isTestChunk ? 1 : max(1, Int((seconds / 2).rounded(.up))) }

  var stepLength: Duration { .seconds(seconds / Double(steps)) }

  /// Whether the trial must fail in the end.
  package var mustFail: Bool {
    switch behavior {
    case .fails(let times), .crashes(let times): times >= 3
    case .isKilled: true
    default: false
    }
  }

  /// The expected digest of the result; `nil` if there is none or any is possible.
  package func digest(of trial: Int) -> String? {
    guard !mustFail, behavior != .isNotReproducible else { return nil }
    var state = SimulatedState(trial: trial)
    for _ in 0..<steps {
      state.advance()
    }
    return state.digest
  }

  /// - Parameters:
  ///   - state: the state after the last step.
  ///   - run: unique per training.
  func result(_ attempt: TrialAttempt, _ state: SimulatedState, run: Int) -> ResultReport {
    let digest = behavior == .isNotReproducible ? "run-\(run)" : state.digest
    return ResultReport(
      attempt: attempt, requestNumber: 0, digest: digest, kind: behavior == .diverges ? .diverged : .done,
      payload: Data(digest.utf8).padded(to: fileSize))
  }
}

/// A permanent fault of a host.
package enum HostFault: Sendable, Equatable {
  /// Every trial fails there.
  case failsTrials

  /// Every trial ends its worker there.
  case endsWorkers

  /// Its workers start after this many seconds, as if the program were still being copied.
  case isLate(seconds: Double)

  /// Training takes this many times as long there, from some second on.
  case isSlow(factor: Double, after: Double = 0)

  /// All workers are gone after this many seconds, and nobody reports it.
  case disappears(after: Double)
}

/// Faults of processes, machines and connections. There are none after `faultsEnd`, so that a correct protocol always
/// terminates. Probabilities are 0...1, times are in seconds.
package struct SimulatedFaults: Sendable {
  /// Probability that a message is lost.
  package var loss = 0.0

  /// Probability that a message arrives twice.
  package var duplication = 0.0

  /// Maximum delay. Delays are random per message, which reorders messages.
  package var maxDelay = 0.01

  /// Bytes per second that the line of each worker transfers in each direction, also after `faultsEnd`; `nil` for no
  /// limit.
  package var bandwidth: Double?

  /// Whether all workers are connected through the same line.
  package var isLineShared = false

  /// Probability per worker and half second that its connection is interrupted, in one or both directions.
  package var interruption = 0.0

  package var maxInterruption = 60.0

  /// Probability per action of a worker that its process is killed before it.
  package var workerKill = 0.0

  /// Probability per action of the coordinator that its process is killed before it.
  package var coordinatorKill = 0.0

  /// Kills the coordinator or a worker before the action with this index, counted over all processes of the kind.
  package var coordinatorKillIndex: Int?

  package var workerKillIndex: Int?

  /// Probability per process and half second that it is paused, as by SIGSTOP.
  package var workerPause = 0.0

  package var coordinatorPause = 0.0
  package var maxPause = 90.0

  /// Probability per machine and half second that its disk is full for a while.
  package var workerDiskFull = 0.0

  package var coordinatorDiskFull = 0.0
  package var maxDiskFullTime = 60.0

  /// Probability that a chunk is damaged before the coordinator writes it.
  package var damage = 0.0

  /// Probability per half second that a malicious worker sends a false message.
  package var forgery = 0.0

  /// Probability per half second that a dishonest worker with a valid key takes a trial, returns one, or sends an
  /// invented result for one that it has returned.
  package var dishonesty = 0.0

  /// Permanent faults by host.
  package var hostFaults: [Int: HostFault] = [:]

  /// Maximum time until a process is restarted.
  package var maxRestartDelay = 40.0

  /// Probability that a supervisor immediately reports the exit of a worker process to the coordinator.
  package var exitReport = 0.5

  /// Maximum relative error of the workers' clocks, which also have different origins.
  package var clockRate = 0.0

  /// Virtual seconds after which there are no more faults.
  package var faultsEnd = 300.0

  package init() {}

  /// All kinds of faults, with random probabilities.
  package static func random(using random: inout SplitMix64) -> SimulatedFaults {
    var faults = SimulatedFaults()
    faults.loss = randomProbability(0.3, &random)
    faults.duplication = randomProbability(0.3, &random)
    faults.maxDelay = randomProbability(10, &random) + 0.01
    faults.interruption = randomProbability(0.02, &random)
    faults.workerKill = randomProbability(0.02, &random)
    faults.coordinatorKill = randomProbability(0.01, &random)
    faults.workerPause = randomProbability(0.01, &random)
    faults.coordinatorPause = randomProbability(0.005, &random)
    faults.workerDiskFull = randomProbability(0.02, &random)
    faults.coordinatorDiskFull = randomProbability(0.005, &random)
    faults.damage = randomProbability(0.1, &random)
    faults.forgery = randomProbability(0.5, &random)
    faults.dishonesty = randomProbability(0.5, &random)
    faults.exitReport = Double.random(in: 0...1, using: &random)
    faults.clockRate = randomProbability(0.1, &random)
    faults.bandwidth =
      Int.random(in: 0..<4, using: &random) > 0 ? nil : Double.random(in: 2000...20_000, using: &random)
    return faults
  }

  /// Zero in half of the cases, to test faults alone and in combination.
  private static func randomProbability(_ maximum: Double, _ random: inout SplitMix64) -> Double {
    Bool.random(using: &random) ? 0 : Double.random(in: 0...maximum, using: &random)
  }
}
