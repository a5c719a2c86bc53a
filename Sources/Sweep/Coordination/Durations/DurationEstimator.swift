/// Learns from the events of a study how long its trials take, by arm and by host. It decides on backups, and gives the
/// time that is left. Setup, whose results further trials reuse, counts only for the workers that are busy with it.
package struct DurationEstimator: Sendable, Equatable {
  package private(set) var attempts: [PeerIdentity: RunningAttempt] = [:]

  /// The attempts that have ended, summed by arm and host.
  private var samples: [DurationModel.Sample] = []

  /// By arm, the number of finished trials, and the sum of the fractions that they ran, which pruning lowers.
  private var finishedCounts: [String: Double] = [:]
  private var finishedFractions: [String: Double] = [:]

  private var hosts: [PeerIdentity: String] = [:]
  private var plannedWork: [String: Double] = [:]
  private var longestSetup = 0.0

  /// - Parameter plannedWork: returns a positive number that is roughly proportional to the duration of a trial. It is
  ///   called for the first trial of each arm.
  package init(trials: [StoredTrial] = [], plannedWork: (_ trialNumber: Int) -> Double = { _ in 1 }) {
    for trial in trials where self.plannedWork[Self.arm(of: trial.id)] == nil {
      self.plannedWork[Self.arm(of: trial.id)] = plannedWork(trial.number)
    }
  }

  /// Trials whose IDs differ only after the last hyphen are replicates, and take about equally long.
  package static func arm(of trialID: String) -> String {
    String(trialID[..<(trialID.lastIndex(of: "-") ?? trialID.startIndex)])
  }

  /// The samples of all attempts so far. The order is fixed, so that rounding is the same in every simulation.
  private var allSamples: [DurationModel.Sample] {
    samples + attempts.sorted { $0.key < $1.key }.compactMap(\.value.sample)
  }

  /// The model of all attempts so far; `nil` until one has finished or made progress.
  var model: DurationModel? { DurationModel(allSamples, plannedWork: plannedWork) }

  /// By worker, the speed of all attempts of its `speedClass`, once one has finished or made progress.
  package var trialsPerHour: [PeerIdentity: Double] {
    let rates = Dictionary(grouping: allSamples, by: \.host).mapValues { samples in
      3600 * samples.map(\.trials).reduce(0, +) / samples.map(\.seconds).reduce(0, +)
    }
    return hosts.compactMapValues { rates[$0] }
  }

  /// The model of the attempts that have ended, which a running one cannot influence.
  var pastModel: DurationModel? { DurationModel(samples, plannedWork: plannedWork) }

  /// - Parameter time: in seconds since any fixed moment.
  package mutating func apply(_ event: Event, at time: Double) {
    switch event {
    case .joined(let worker): hosts[worker.identity] = worker.speedClass
    case .lost(let worker, _, _), .left(let worker): hosts[worker.identity] = nil
    case .assigned(let attempt, let worker, _):
      attempts[worker.identity] = RunningAttempt(attempt, on: worker, at: time, isResumed: attempt.number > 1)
    case .reattached(let attempt, let worker):
      attempts[worker.identity] = RunningAttempt(attempt, on: worker, at: time, isResumed: true)
    case .progressed(_, let worker, let fraction, _, let setupFraction):
      attempts[worker.identity]?.record(fraction, setupFraction: setupFraction, at: time)
    case .finished(let attempt, let worker, let seconds, let kind):
      // The worker that delivers the result need not hold the trial.
      if attempts[worker.identity]?.id == attempt { finish(worker.identity, seconds, kind) }
      abandon { $0.trialNumber == attempt.trialNumber }
    case .stopped(let attempt, _), .failed(let attempt, _, _, willRetry: true): abandon { $0 == attempt }
    case .requeued(let attempt, _, _), .cancelled(let attempt, _), .failed(let attempt, _, _, _):
      abandon { $0.trialNumber == attempt.trialNumber }
    default: break
    }
  }

  mutating func recordCheckpoint(of worker: PeerIdentity, at time: Double) {
    guard let seconds = attempts[worker]?.seconds(at: time) else { return }
    attempts[worker]?.checkpointSeconds = seconds
  }

  mutating func recordWait(of worker: PeerIdentity, at time: Double) {
    attempts[worker]?.waitTime = time
  }

  private mutating func finish(_ worker: PeerIdentity, _ seconds: Double, _ kind: ResultKind) {
    guard let attempt = attempts.removeValue(forKey: worker) else { return }
    let end = kind == .done || attempt.pace.fraction == 0 ? 1 : attempt.pace.fraction
    finishedCounts[attempt.arm, default: 0] += 1
    finishedFractions[attempt.arm, default: 0] += end
    longestSetup = max(longestSetup, attempt.setup.seconds)
    add(
      DurationModel.Sample(
        arm: attempt.arm, host: attempt.host, trials: end - attempt.startFraction,
        seconds: seconds - attempt.setup.seconds))
  }

  /// Keeps the pace of attempts that end without a result, so that a host that loses to backups is known to be slow.
  private mutating func abandon(where hasEnded: (Event.Attempt) -> Bool) {
    for identity in attempts.filter({ hasEnded($0.value.id) }).keys.sorted() {
      if let sample = attempts.removeValue(forKey: identity)?.sample { add(sample) }
    }
  }

  private mutating func add(_ sample: DurationModel.Sample) {
    // If a result was finished before the coordinator started, its duration is unknown.
    guard sample.trials > 0, sample.seconds > 0 else { return }
    guard let index = samples.firstIndex(where: { $0.arm == sample.arm && $0.host == sample.host }) else {
      return samples.append(sample)
    }
    samples[index].trials += sample.trials
    samples[index].seconds += sample.seconds
  }

  /// Twice the time that past trials predict for an attempt, with its setup, on the slower of its own and another host.
  func timeLimit(of attempt: RunningAttempt, besides host: String, by past: DurationModel) -> Double {
    2 * (max(past.seconds(of: attempt.arm, on: attempt.host), past.seconds(of: attempt.arm, on: host)) + longestSetup)
  }

  /// Returns the trials that are left, and the time until the last one ends; `nil` without a model or workers.
  /// - Parameter unfinishedCounts: by arm, including the running trials.
  package func forecast(unfinishedCounts: [String: Int], at time: Double) -> (trials: Double, seconds: Double)? {
    guard !hosts.isEmpty, let model else { return nil }
    var pendingCounts = unfinishedCounts
    var trials = 0.0
    var ends: [Int: Double] = [:]
    // A trial with a backup ends with the first of its attempts.
    for (number, held) in Dictionary(grouping: attempts.values, by: \.id.trialNumber) {
      ends[number] = held.map { $0.secondsLeft(by: model, at: time) }.min()
      trials += 1 - (held.map(\.pace.fraction).max() ?? 0)
      pendingCounts[held[0].arm, default: 0] -= 1
    }
    let pending = pendingCounts.filter { $0.value > 0 }.map { arm, count in
      (count: count, cost: model.cost(of: arm) * finishedFractions[arm, default: 1] / finishedCounts[arm, default: 1])
    }
    let workers = hosts.map { identity, host in
      (end: attempts[identity].flatMap { ends[$0.id.trialNumber] } ?? 0, slowness: model.slowness(of: host))
    }
    return (pending.reduce(trials) { $0 + Double($1.count) }, Self.end(of: pending, on: workers))
  }

  /// The time until busy workers have finished further trials. The arms take turns, as they do in a study. The last
  /// trials go to the workers that finish them first, as with backups. The earlier ones are divided evenly.
  private static func end(of arms: [(count: Int, cost: Double)], on busy: [(end: Double, slowness: Double)]) -> Double {
    var workers = busy.sorted(by: <)
    let lastRounds = (2 * workers.count - 1) / max(1, arms.count) + 1
    var work = arms.reduce(0) { $0 + Double(max(0, $1.count - lastRounds)) * $1.cost }
    var speed = 0.0
    var level = Double.infinity
    for worker in workers where worker.end < level {
      work += worker.end / worker.slowness
      speed += 1 / worker.slowness
      level = work / speed
    }
    workers = workers.map { (max($0.end, level), $0.slowness) }
    for round in (1...lastRounds).reversed() {
      for cost in arms.filter({ $0.count >= round }).map(\.cost).sorted() {
        let ends = workers.map { $0.end + cost * $0.slowness }
        if let first = ends.indices.min(by: { ends[$0] < ends[$1] }) { workers[first].end = ends[first] }
      }
    }
    return workers.map(\.end).max() ?? 0
  }
}
