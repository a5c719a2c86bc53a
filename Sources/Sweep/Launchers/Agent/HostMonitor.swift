import Cluster
import Files
import Foundation

/// Observes the `HostConditions` of this machine, without blocking.
struct HostMonitor {
  private static let interval = Duration.seconds(1)

  private let configuration: AgentConfiguration
  private let directory: URL
  private var userActivity = UserActivity()
  private var load = ForeignLoad()
  private(set) var planFinder: PlanFinder
  private var nextPoll = Duration.zero

  /// The number of workers that the load of other users allows, and the time before which it does not rise again.
  private var loadLimit = (workerCount: Int.max, holdEnd: Duration.zero)

  /// - Parameter directory: the directory in which the workers save their checkpoints.
  init(_ configuration: AgentConfiguration, directory: URL) {
    self.configuration = configuration
    self.directory = directory
    planFinder = PlanFinder(configuration)
  }

  /// Returns the conditions about once per second; `nil` in between, and while a measurement is in progress.
  mutating func poll(at now: Duration) throws -> HostConditions? {
    guard now >= nextPoll, var conditions = ownersConditions(at: now) else { return nil }
    if conditions.availability == .available {
      guard try planFinder.poll(at: now) else { return nil }
      conditions.workerCount = planFinder.plan?.count ?? 0
      if let problem = planFinder.problem { conditions.availability = .lacksGPU(reason: problem) }
    } else {
      planFinder.reset()
    }
    nextPoll = now + Self.interval
    conditions.freeBytes = directory.freeBytes ?? .max
    return conditions
  }

  private mutating func ownersConditions(at now: Duration) -> HostConditions? {
    var conditions = HostConditions()
    if configuration.isIdleOnly { load.sample(at: now) }
    if let pause = HostPause.current {
      conditions.availability = .paused(user: pause.user, until: pause.endText)
    } else if let hours = configuration.hours, !hours.contains(minute: WorkingHours.currentMinute) {
      conditions.availability = .outside(hours: hours)
    } else if configuration.isIdleOnly {
      guard let usage = load.usage, let activity = userActivity.poll(at: now) else { return nil }
      let count = usage.maxWorkers(threads: configuration.threads, cores: sysconf(Int32(_SC_NPROCESSORS_ONLN)))
      // Two users of heatsweep who have yielded to each other must not return at the same time.
      if count < loadLimit.workerCount { loadLimit = (count, now + .seconds(Int.random(in: 0...120))) }
      if now >= loadLimit.holdEnd { loadLimit.workerCount = count }
      conditions.maxWorkers = loadLimit.workerCount
      conditions.availability = conditions.maxWorkers == 0 ? .loaded(user: usage.userName) : activity
    }
    return conditions
  }
}
