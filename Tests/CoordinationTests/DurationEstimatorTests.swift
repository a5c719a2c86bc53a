import Coordination
import Foundation
import Testing

/// The time that is left, from made-up events.
struct DurationEstimatorTests {
  private struct Study {
    var estimator: DurationEstimator
    private var trialCount = 0

    /// Each host has one worker.
    init(hosts: [String], plannedWork: [String: Double] = [:]) {
      let arms = Array(plannedWork)
      let trials = arms.enumerated().map { StoredTrial(PlannedTrial(number: $0, id: "\($1.key)-0", payload: Data())) }
      estimator = DurationEstimator(trials: trials) { arms[$0].value }
      for host in hosts {
        estimator.apply(.joined(worker(host)), at: 0)
      }
    }

    func worker(_ host: String) -> Event.Worker {
      Event.Worker(identity: PeerIdentity(host), name: host, host: host, pid: 1, threads: 1)
    }

    /// Starts a trial, which reaches a fraction in some seconds.
    @discardableResult
    mutating func start(_ arm: String, on host: String, fraction: Double, seconds: Double) -> Event.Attempt {
      trialCount += 1
      let attempt = Event.Attempt(trialID: "\(arm)-\(trialCount)", trialNumber: trialCount, number: 1)
      estimator.apply(.assigned(attempt, worker(host), backupReason: nil), at: -seconds)
      estimator.apply(.progressed(attempt, worker(host), fraction: 0, description: ""), at: -seconds)
      estimator.apply(.progressed(attempt, worker(host), fraction: fraction, description: ""), at: 0)
      return attempt
    }

    mutating func finish(_ arm: String, on host: String, seconds: Double, prunedAt fraction: Double? = nil) {
      let attempt = start(arm, on: host, fraction: fraction ?? 0.9, seconds: seconds)
      estimator.apply(
        .finished(attempt, worker(host), seconds: seconds, kind: fraction == nil ? .done : .pruned), at: 0)
    }

    func secondsLeft(_ counts: [String: Int]) -> Double? {
      estimator.forecast(unfinishedCounts: counts, at: 0)?.seconds.rounded()
    }
  }

  @Test func `arm that has not run takes as long as its planned work says`() {
    let hosts = (0..<10).map { "h\($0)" }
    var study = Study(hosts: hosts, plannedWork: ["small": 1, "large": 8])
    study.finish("small", on: "h0", seconds: 30)
    // The large trial may be the one that has to wait for a worker.
    #expect(study.secondsLeft(["small": 10, "large": 1]) == 270)
    study.finish("large", on: "h1", seconds: 100)
    #expect(study.secondsLeft(["large": 1]) == 100)
  }

  @Test(arguments: [(8, 100.0), (9, 200), (16, 200), (800, 10_000)])
  func `trials are not divided among workers`(count: Int, seconds: Double) {
    var study = Study(hosts: (0..<8).map { "h\($0)" })
    study.finish("a", on: "h0", seconds: 100)
    #expect(study.secondsLeft(["a": count]) == seconds)
  }

  @Test func `cost of an arm carries over from a slow host to a fast one`() throws {
    var study = Study(hosts: ["fast", "slow"])
    study.finish("a", on: "fast", seconds: 10)
    study.finish("a", on: "slow", seconds: 100)
    study.finish("b", on: "slow", seconds: 300)
    #expect(abs(try #require(study.secondsLeft(["b": 1])) - 30) <= 1)
    // Together, the hosts finish 11 trials in 100 s.
    #expect(abs(try #require(study.secondsLeft(["a": 110])) - 1000) <= 20)
  }

  @Test func `slow trial sets the time left until it has a backup, and its host stays known as slow`() {
    var study = Study(hosts: ["fast", "slow"])
    study.finish("a", on: "fast", seconds: 10)
    var attempt = study.start("a", on: "slow", fraction: 0.1, seconds: 100)
    #expect(study.secondsLeft(["a": 20]) == 900)
    attempt.number = 2
    study.estimator.apply(.assigned(attempt, study.worker("fast"), backupReason: ""), at: 0)
    #expect(study.secondsLeft(["a": 1]) == 10)
    study.estimator.apply(.finished(attempt, study.worker("fast"), seconds: 10, kind: .done), at: 0)
    #expect(study.secondsLeft(["a": 2]) == 20)
  }

  @Test func `pruned trials shorten the time left, and make no host seem fast`() {
    var study = Study(hosts: ["a", "b"])
    study.finish("search", on: "a", seconds: 100)
    study.finish("search", on: "b", seconds: 20, prunedAt: 0.2)
    #expect(study.secondsLeft(["search": 2]) == 60)
  }
}
