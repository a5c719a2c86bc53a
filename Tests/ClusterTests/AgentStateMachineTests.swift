import Launchers
import Testing

struct AgentStateMachineTests {
  private var machine = AgentStateMachine()

  private mutating func expect(
    _ input: AgentStateMachine.Input, at seconds: Int, gives expected: [AgentStateMachine.Action],
    sourceLocation: SourceLocation = #_sourceLocation
  ) {
    let actions = machine.step(input, at: .seconds(seconds))
    #expect(actions == expected, sourceLocation: sourceLocation)
  }

  @Test mutating func `previous agent is terminated, then killed, then given way to`() {
    expect(.lockBusy, at: 0, gives: [.terminatePreviousAgent])
    expect(.lockBusy, at: 2, gives: [.killPreviousAgent])
    expect(.lockBusy, at: 10, gives: [])
    #expect(machine.phase == .ended(.lockTimedOut))
  }

  @Test mutating func `outdated worker ends before any starts, and current one keeps running`() {
    expect(.locked(current: ["a"], outdated: ["b"]), at: 0, gives: [.terminate(worker: "b")])
    expect(.ready(worker: "c"), at: 1, gives: [])
    expect(.exited(worker: "b"), at: 2, gives: [])
    expect(.adopted, at: 2, gives: [])
    expect(.ready(worker: "a"), at: 2, gives: [])
    expect(.ready(worker: "b"), at: 2, gives: [.start(worker: "b")])
    expect(.tick, at: 14, gives: [])
    expect(.tick, at: 15, gives: [.checkConnection])
    expect(.tick, at: 29, gives: [])
    expect(.tick, at: 30, gives: [.checkConnection])
    expect(.disconnected, at: 31, gives: [])
    #expect(machine.phase == .ended(.disconnected))
  }

  @Test mutating func `worker that hangs is killed even if the host has become available again`() {
    let inUse = HostAvailability.inUse(user: "alice")
    expect(.locked(current: ["a"], outdated: []), at: 0, gives: [])
    expect(.adopted, at: 0, gives: [])
    expect(.hostPolled(inUse), at: 1, gives: [.report(inUse), .terminate(worker: "a")])
    expect(.hostPolled(inUse), at: 2, gives: [])
    expect(.ready(worker: "b"), at: 2, gives: [])
    expect(.hostPolled(.available), at: 3, gives: [.report(.available)])
    expect(.ready(worker: "a"), at: 3, gives: [])
    expect(.tick, at: 8, gives: [])
    expect(.tick, at: 9, gives: [.kill(worker: "a")])
    expect(.exited(worker: "a"), at: 9, gives: [])
    expect(.ready(worker: "a"), at: 9, gives: [.start(worker: "a")])
  }

  @Test mutating func `after a failed report, no worker is started or reaped, and the agent ends`() {
    expect(.locked(current: [], outdated: []), at: 0, gives: [])
    expect(.adopted, at: 0, gives: [])
    machine.reportDidFail()
    expect(.ready(worker: "a"), at: 0, gives: [])
    #expect(!machine.mayReapWorkers)
    expect(.tick, at: 0, gives: [])
    #expect(machine.phase == .ended(.disconnected))
  }

  @Test mutating func `stop outlasts the connection, but not a worker that cannot be killed`() {
    expect(.locked(current: ["a"], outdated: []), at: 0, gives: [])
    expect(.adopted, at: 0, gives: [])
    expect(.stopRequested(removesFiles: true), at: 1, gives: [.terminate(worker: "a")])
    expect(.disconnected, at: 2, gives: [])
    expect(.ready(worker: "b"), at: 3, gives: [])
    #expect(machine.phase == .stopping(deadline: .seconds(10), removesFiles: true))
    expect(.tick, at: 10, gives: [.kill(worker: "a")])
    #expect(machine.phase == .ended(.stopped(removesFiles: true)))
  }
}
