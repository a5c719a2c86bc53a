import Cluster
import Launchers
import Testing

struct AgentStateMachineTests {
  private var machine = AgentStateMachine(workers: ["a", "b"], directory: "/d")

  private mutating func expect(
    _ input: AgentStateMachine.Input, at seconds: Int, gives expected: [AgentStateMachine.Action],
    sourceLocation: SourceLocation = #_sourceLocation
  ) {
    let actions = machine.step(input, at: .seconds(seconds))
    #expect(actions == expected, sourceLocation: sourceLocation)
  }

  private func polled(_ availability: HostAvailability = .available, megabytes: Int = 1000) -> AgentStateMachine.Input {
    var conditions = HostConditions()
    conditions.availability = availability
    conditions.freeBytes = megabytes * 1_000_000
    return .hostPolled(conditions)
  }

  private func granted(_ count: Int = 2, excess: Int = 0, mustYield: Bool = false) -> AgentStateMachine.Input {
    var grant = MachineShares.Grant()
    grant.startCount = count
    grant.excessCount = excess
    grant.mustYield = mustYield
    return .granted(grant)
  }

  /// Leaves both workers running, and reported.
  private mutating func start(megabytes: Int = 1000) {
    expect(.locked(current: [], outdated: []), at: 0, gives: [])
    expect(.adopted, at: 0, gives: [])
    expect(granted(), at: 0, gives: [])
    expect(polled(megabytes: megabytes), at: 0, gives: [])
    expect(granted(), at: 0, gives: [.start(worker: "a"), .start(worker: "b")])
    expect(.tick, at: 0, gives: [.report(.available, workerCount: 2)])
  }

  @Test mutating func `previous agent is killed, and given way to if it survives`() {
    expect(.lockBusy, at: 0, gives: [.killPreviousAgent])
    expect(.lockBusy, at: 10, gives: [])
    #expect(machine.phase == .ended(.lockTimedOut))
  }

  @Test mutating func `outdated worker ends before any starts, and current one keeps running`() {
    expect(.locked(current: ["a"], outdated: ["b"]), at: 0, gives: [.terminate(worker: "b")])
    expect(polled(), at: 1, gives: [])
    expect(granted(), at: 1, gives: [])
    expect(.exited(worker: "b", .killed), at: 2, gives: [])
    expect(.adopted, at: 2, gives: [])
    expect(granted(), at: 2, gives: [.start(worker: "b")])
    expect(.tick, at: 14, gives: [.report(.available, workerCount: 2)])
    expect(.tick, at: 15, gives: [.checkConnection])
    expect(.tick, at: 29, gives: [])
    expect(.tick, at: 30, gives: [.checkConnection])
  }

  @Test mutating func `rules hold without a connection, and a worker that hangs is killed`() {
    let inUse = HostAvailability.inUse(user: "alice")
    start()
    expect(.disconnected, at: 0, gives: [])
    expect(polled(inUse), at: 1, gives: [.terminate(worker: "a"), .terminate(worker: "b")])
    expect(.exited(worker: "b", .killed), at: 2, gives: [])
    expect(polled(inUse), at: 2, gives: [])
    expect(granted(), at: 2, gives: [])
    expect(.tick, at: 2, gives: [.report(inUse, workerCount: 0)])
    expect(polled(), at: 3, gives: [])
    expect(.tick, at: 3, gives: [.checkConnection])
    expect(.coordinatorFound, at: 3, gives: [])
    expect(granted(), at: 3, gives: [.start(worker: "b")])
    expect(.tick, at: 121, gives: [.kill(worker: "a"), .checkConnection, .report(.available, workerCount: 1)])
  }

  @Test mutating func `worker is restarted after any number of signals`() {
    start()
    for second in stride(from: 10, to: 200, by: 10) {
      expect(.exited(worker: "a", .killed), at: second, gives: [])
      expect(granted(), at: second, gives: [.start(worker: "a")])
    }
    // One that is killed while it starts gets a backoff.
    expect(.exited(worker: "a", .killed), at: 191, gives: [])
    expect(granted(), at: 191, gives: [])
    expect(granted(), at: 192, gives: [.start(worker: "a")])
  }

  @Test mutating func `agent ends only when all workers keep failing`() {
    start()
    for (index, worker) in ["a", "b"].enumerated() {
      for minute in 1...RestartPolicy.maxConsecutiveFailures {
        #expect(machine.phase == .running)
        _ = machine.step(granted(), at: .seconds(1000 * index + 60 * minute))
        expect(.exited(worker: worker, .failed), at: 1000 * index + 60 * minute, gives: [])
        _ = machine.step(.tick, at: .seconds(1000 * index + 60 * minute))
      }
    }
    // The first worker was tried again in the meantime.
    expect(.exited(worker: "a", .failed), at: 2000, gives: [])
    expect(.tick, at: 2000, gives: [])
    #expect(machine.phase == .ended(.noWorkerIsLeft))
  }

  @Test mutating func `dismissed worker is restarted only while the coordinator is connected`() {
    start()
    expect(.exited(worker: "a", .dismissed), at: 0, gives: [])
    expect(granted(), at: 9, gives: [])
    expect(granted(), at: 10, gives: [.start(worker: "a")])
    expect(.disconnected, at: 10, gives: [])
    expect(.exited(worker: "a", .dismissed), at: 10, gives: [])
    expect(granted(), at: 100, gives: [])
    expect(.exited(worker: "b", .dismissed), at: 100, gives: [])
    expect(.tick, at: 100, gives: [])
    #expect(machine.phase == .ended(.stopped(removesFiles: true)))
  }

  @Test mutating func `agent whose study dies during a pause starts no worker, and cleans up after ten minutes`() {
    let pause = HostAvailability.paused(user: "bob", until: "")
    expect(.locked(current: [], outdated: []), at: 0, gives: [])
    expect(.adopted, at: 0, gives: [])
    expect(polled(pause), at: 0, gives: [])
    expect(.disconnected, at: 0, gives: [])
    expect(.tick, at: 121, gives: [.checkConnection, .report(pause, workerCount: 0)])
    expect(.coordinatorFound, at: 121, gives: [])
    expect(polled(), at: 200, gives: [])
    for second in stride(from: 200, through: 800, by: 20) {
      expect(granted(), at: second, gives: [])
      expect(.tick, at: second, gives: [.checkConnection])
      expect(.coordinatorNotFound, at: second, gives: [])
    }
    #expect(machine.phase == .ended(.stopped(removesFiles: true)))
  }

  @Test(arguments: [(megabytes: 210, seconds: 3), (100, 601)])
  mutating func `full disk pauses the host until it has more space, or for a while`(megabytes: Int, seconds: Int) {
    start(megabytes: 100)
    expect(.exited(worker: "a", .diskFull), at: 1, gives: [])
    expect(granted(), at: 1, gives: [])
    expect(polled(megabytes: 200), at: 2, gives: [.terminate(worker: "b")])
    expect(.tick, at: 2, gives: [.report(.diskFull(directory: "/d"), workerCount: 0)])
    expect(polled(megabytes: megabytes), at: seconds, gives: [])
    expect(granted(), at: seconds, gives: [.start(worker: "a")])
  }

  @Test mutating func `only the workers of the plan are started`() {
    var conditions = HostConditions()
    conditions.workerCount = 1
    expect(.locked(current: [], outdated: []), at: 0, gives: [])
    expect(.adopted, at: 0, gives: [])
    expect(.hostPolled(conditions), at: 0, gives: [])
    expect(granted(), at: 0, gives: [.start(worker: "a")])
  }

  @Test mutating func `workers make room for other studies and users`() {
    start()
    expect(granted(0, mustYield: true), at: 1, gives: [.yield(worker: "a"), .yield(worker: "b")])
    expect(granted(0, excess: 1), at: 2, gives: [.terminate(worker: "b")])
    // The same excess is counted until that worker has exited.
    expect(granted(0, excess: 1), at: 3, gives: [])
  }

  @Test mutating func `stop outlasts the connection, but not a worker that cannot be killed`() {
    start()
    expect(.exited(worker: "b", .yielded), at: 0, gives: [])
    expect(.command(.stopAndCleanUp), at: 1, gives: [.terminate(worker: "a")])
    expect(.disconnected, at: 2, gives: [])
    expect(granted(), at: 3, gives: [])
    expect(.tick, at: 122, gives: [.kill(worker: "a")])
    #expect(machine.phase == .ended(.stopped(removesFiles: true)))
  }
}
