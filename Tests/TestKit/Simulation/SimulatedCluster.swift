import Coordination
import Foundation
import Randomness

/// Runs the real state machines of a coordinator and its workers under a virtual clock, with random faults. Runs with
/// the same seed are identical. `HistoryChecker` checks the recorded `history`.
package struct SimulatedCluster {
  enum SimulatedEvent: Sendable {
    case coordinatorStarts
    case coordinatorTick(generation: Int)
    case coordinatorResumes(generation: Int)
    indirect case toCoordinator(WorkerMessage, PeerIdentity)
    indirect case opensUpload(Upload, PeerIdentity, offset: Int, generation: Int)
    indirect case finishesUpload(Upload, PeerIdentity, generation: Int)
    indirect case exitNoticed(PeerIdentity, crash: String?)
    indirect case absenceNoticed(name: String, generation: Int)
    case cancels(trial: Int)
    case forges
    case deceives
    case hostDisappears(Int)
    case workerStarts(slot: Int)
    case workerTick(WorkerProcess)
    case workerResumes(WorkerProcess)
    indirect case toWorker(CoordinatorMessage, WorkerProcess)

    /// Looks for a checkpoint to resume from.
    case preparesTraining(TrialAttempt, WorkerProcess)

    case computesPart(key: String, TrialAttempt, WorkerProcess)
    case trains(TrialAttempt, WorkerProcess)
    case stopped(TrialAttempt, WorkerProcess)
  }

  static let tick: Duration = .milliseconds(500)
  static let workerPrefix = "worker-"

  package internal(set) var history = History()
  let trials: [SimulatedTrial]

  /// The number of hosts; workers are assigned to them in turn.
  let hosts: Int

  let faults: SimulatedFaults
  let timing: Timing
  private let faultsEnd: Duration

  /// Modifies the coordinator's actions, to test that the checker detects faulty state machines.
  package var faultInjector: (@Sendable (inout CoordinatorActions) -> Void)?

  /// Whether the coordinator accepts attempts without a valid token.
  package var acceptsAnyToken = false

  var timeLimits = TimeLimits()
  var isOnSlurm = false
  var order: [Int] = []

  /// Whether messages are encoded and decoded. Slower.
  package var usesCodec = false

  var random: SplitMix64
  var network: SimulatedNetwork
  var schedule = TimerQueue<SimulatedEvent>()
  var now: Duration = .zero

  var store: SimulatedStore
  var coordinator: CoordinatorStateMachine?
  var coordinatorStarted: Duration = .zero
  var coordinatorPausedUntil: Duration = .zero

  /// The open temporary files of uploads.
  var uploads: [PeerIdentity: SimulatedUpload] = [:]

  package internal(set) var coordinatorActions = 0

  var workers: [SimulatedWorker]
  var processes: [PeerIdentity: WorkerProcess] = [:]
  package internal(set) var workerActions = 0

  /// The number of finished trainings.
  var trainingCount = 0

  /// The number of failures and crashes by trial.
  var failureCounts: [Int: Int] = [:]

  var dishonestWorker = DishonestWorker()

  package init(
    seed: UInt64, trials: [SimulatedTrial], workers count: Int, hosts: Int = 1, faults: SimulatedFaults,
    timing: Timing = Timing()
  ) {
    self.hosts = hosts
    self.trials = trials
    self.faults = faults
    self.timing = timing
    faultsEnd = .seconds(faults.faultsEnd)
    var random = SplitMix64(seed: seed)
    network = SimulatedNetwork(faults: faults, slots: count)
    store = SimulatedStore(trials: trials.count)
    workers = (0..<count).map { slot in
      SimulatedWorker(
        process: WorkerProcess(slot: slot, incarnation: 0),
        clock: SimulatedClock(
          origin: random.duration(upTo: 1e6),
          rate: 1 + Double.random(in: -1...1, using: &random) * faults.clockRate))
    }
    self.random = random
    schedule.add(.coordinatorStarts, at: .zero)
    if faults.forgery > 0 { schedule.add(.forges, at: .zero) }
    if faults.dishonesty > 0 { schedule.add(.deceives, at: .zero) }
    for (host, fault) in faults.hostFaults.sorted(by: { $0.key < $1.key }) {
      if case .disappears(let seconds) = fault { schedule.add(.hostDisappears(host), at: .seconds(seconds)) }
    }
    for slot in 0..<count {
      let delay =
        if case .isLate(let seconds) = faults.hostFaults[slot % hosts] {
          seconds
        } else {
          0.0
        }
      schedule.add(.workerStarts(slot: slot), at: .seconds(delay) + random.duration(upTo: 1))
    }
  }

  /// Runs until all trials are finished and all workers have exited, or until a deadline in virtual seconds.
  package mutating func run(deadline: Double = 4000) throws {
    while let (time, event) = schedule.removeFirst(), time <= .seconds(deadline) {
      now = time
      try handle(event)
      if coordinator?.isComplete == true, workers.allSatisfy({ $0.machine == nil }) {
        record(.ended)
        return
      }
    }
  }

  private mutating func handle(_ event: SimulatedEvent) throws {
    switch event {
    case .coordinatorStarts: try startCoordinator()
    case .coordinatorTick, .toCoordinator, .opensUpload, .finishesUpload, .exitNoticed, .absenceNoticed, .cancels:
      guard coordinator != nil else { return }
      if now < coordinatorPausedUntil {
        schedule.add(event, at: coordinatorPausedUntil)
      } else {
        try handleAtCoordinator(event)
      }
    case .coordinatorResumes(let generation):
      if coordinator != nil, generation == store.generation { record(.coordinatorResumed) }
    case .forges: try forge()
    case .deceives: try deceive()
    case .hostDisappears(let host): removeHost(host)
    case .workerStarts(let slot): startWorker(slot)
    case .workerTick(let process), .toWorker(_, let process), .preparesTraining(_, let process),
      .trains(_, let process), .stopped(_, let process), .computesPart(_, _, let process):
      guard isRunning(process) else { return }
      if now < workers[process.slot].pausedUntil {
        schedule.add(event, at: workers[process.slot].pausedUntil)
      } else {
        try handle(event, at: process.slot)
      }
    case .workerResumes(let process):
      if isRunning(process) { record(.workerResumed(process)) }
    }
  }

  private func isRunning(_ process: WorkerProcess) -> Bool {
    workers[process.slot].process == process && workers[process.slot].machine != nil
  }

  mutating func record(_ event: HistoryEvent) {
    history.add(event, at: now)
  }

  /// Whether a fault with this probability occurs now.
  mutating func happens(_ probability: Double) -> Bool {
    now < faultsEnd && random.happens(probability)
  }

  /// The end of a fault that starts now, with this probability and up to this duration in seconds; otherwise `nil`.
  mutating func randomFaultEnd(probability: Double, maxSeconds: Double) -> Duration? {
    happens(probability) ? now + random.duration(upTo: maxSeconds) : nil
  }
}

/// A malicious worker without a trial that sends well-formed but false messages.
extension SimulatedCluster {
  private static let forger = PeerIdentity("forger")

  mutating func forge() throws {
    schedule.add(.forges, at: now + Self.tick)
    guard happens(faults.forgery) else { return }
    // Messages of unregistered workers are ignored, and the registration may have expired.
    for message in [forgedHello(), forgedMessage()] {
      schedule.add(.toCoordinator(message, Self.forger), at: now + random.duration(upTo: 0.1))
    }
  }

  private mutating func forgedHello() -> WorkerMessage {
    let attempt = forgedAttempt()
    let crash = random.happens(0.5) ? CrashReport(attempt: attempt, fingerprint: "f", reason: "forged") : nil
    let hello = Hello(
      build: "b", threads: 1, name: "forger-\(random.integer(in: 0...9))", host: "elsewhere", pid: 1,
      status: WorkerStatus(requestNumber: random.integer(in: 1...9), attempt: attempt), crash: crash)
    return .hello(hello)
  }

  private mutating func forgedMessage() -> WorkerMessage {
    let attempt = forgedAttempt()
    let request = random.integer(in: 1...9)
    let bytes = Data("forged".utf8)
    let file = TrialFile("checkpoint-9999", bytes)
    let outputFile = TrialFile.outputFile(TrialFile.weights, digest: file.digest, size: file.size)
    let checkpoint = store.trials[attempt.trialNumber].checkpoints.first ?? file
    switch random.integer(in: 0...10) {
    case 0, 1:
      return .result(
        ResultReport(
          attempt: attempt, requestNumber: request, digest: "forged", kind: .done,
          outputFiles: random.happens(0.5) ? [outputFile] : [], payload: bytes))
    case 2:
      return .failure(FailureReport(attempt: attempt, requestNumber: request, cause: .trial, reason: "forged"))
    case 3:
      return .failure(FailureReport(attempt: attempt, requestNumber: request, cause: .worker, reason: "forged"))
    case 4:
      return .fileOffer(
        FileOffer(attempt: attempt, file: file, kind: .checkpoint, isInSharedDirectory: random.happens(0.5)))
    case 5:
      return .fileOffer(
        FileOffer(attempt: attempt, file: outputFile, kind: .outputFile, isInSharedDirectory: random.happens(0.5)))
    case 6: return .chunk(FileChunk(digest: checkpoint.digest, offset: 0, payload: bytes))
    case 7: return .chunkRequest(ChunkRequest(digest: checkpoint.digest, offset: 0))
    case 8: return .progress(ProgressReport(attempt: attempt, fraction: 1, description: "forged"))
    case 9:
      let offset = store.trials[attempt.trialNumber].epochs.count
      return .epochs(EpochReport(attempt: attempt, offset: offset, epochs: [.simulated(-1)]))
    default: return .heartbeat(WorkerStatus(requestNumber: request, attempt: attempt))
    }
  }

  /// Usually an attempt that was assigned to another worker.
  private mutating func forgedAttempt() -> TrialAttempt {
    let trial = random.integer(in: 0...trials.count - 1)
    return TrialAttempt(trialNumber: trial, number: max(1, store.trials[trial].attempts - random.integer(in: 0...1)))
  }
}

/// Determines how many copies of a message arrive, and when.
struct SimulatedNetwork {
  /// The size in bytes of a message without its payload.
  private static let messageSize = 250

  private let faults: SimulatedFaults
  private let faultsEnd: Duration

  /// For each worker: the end of the interruption to and from the coordinator.
  private var interruptedToCoordinator: [Duration]

  private var interruptedToWorker: [Duration]

  /// For each line, to and from the coordinator: the time at which it has transferred all messages that were sent so
  /// far.
  private var busyToCoordinator: [Duration]

  private var busyToWorker: [Duration]

  init(faults: SimulatedFaults, slots: Int) {
    self.faults = faults
    faultsEnd = .seconds(faults.faultsEnd)
    interruptedToCoordinator = Array(repeating: .zero, count: slots)
    interruptedToWorker = interruptedToCoordinator
    busyToCoordinator = interruptedToCoordinator
    busyToWorker = interruptedToCoordinator
  }

  /// The delay of each copy that arrives; empty if the message is lost.
  /// - Parameter payload: the size of the message's payload in bytes.
  mutating func deliveryDelays(
    slot: Int, toCoordinator: Bool, payload: Int, at now: Duration, using random: inout SplitMix64
  ) -> [Duration] {
    let transferTime = transfer(payload + Self.messageSize, slot, toCoordinator, now)
    let isFaultless = now >= faultsEnd
    let end = toCoordinator ? interruptedToCoordinator[slot] : interruptedToWorker[slot]
    if !isFaultless, now < end || random.happens(faults.loss) { return [] }
    let isDuplicated = !isFaultless && random.happens(faults.duplication)
    let maxDelay = max(isFaultless ? 0.01 : faults.maxDelay, 0.0002)
    return (0..<(isDuplicated ? 2 : 1)).map { _ in
      transferTime + .microseconds(random.integer(in: 100...Int(maxDelay * 1e6)))
    }
  }

  /// Queues a message on the line of a worker.
  /// - Returns: the time until it is transferred.
  private mutating func transfer(_ size: Int, _ slot: Int, _ toCoordinator: Bool, _ now: Duration) -> Duration {
    guard let bandwidth = faults.bandwidth else { return .zero }
    let line = faults.isLineShared ? 0 : slot
    let duration = Duration.seconds(Double(size) / bandwidth)
    if toCoordinator {
      busyToCoordinator[line] = max(busyToCoordinator[line], now) + duration
      return busyToCoordinator[line] - now
    }
    busyToWorker[line] = max(busyToWorker[line], now) + duration
    return busyToWorker[line] - now
  }

  /// Interrupts the connection of a worker in one or both directions.
  mutating func interrupt(slot: Int, until end: Duration, using random: inout SplitMix64) {
    let direction = random.integer(in: 0...2)
    if direction != 1 { interruptedToCoordinator[slot] = end }
    if direction != 0 { interruptedToWorker[slot] = end }
  }
}

extension SplitMix64 {
  /// Returns `true` with the given probability. A probability of 0 uses no random number.
  mutating func happens(_ probability: Double) -> Bool {
    probability > 0 && Double(next() >> 11) * 0x1p-53 < probability
  }

  /// Uniformly distributed, except for modulo bias.
  mutating func integer(in range: ClosedRange<Int>) -> Int {
    range.lowerBound + Int(next() % UInt64(range.count))
  }

  /// A random duration up to a number of seconds.
  mutating func duration(upTo seconds: Double) -> Duration {
    .microseconds(integer(in: 0...Int(seconds * 1e6)))
  }
}
