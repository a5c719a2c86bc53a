import TestKit
import Testing

struct SimulatedLabTests {
  @Test func `no worker trains on a paused or removed host, and every trial ends`() throws {
    var faultsWithoutSession: Set<SimulatedLab.Fault> = []
    let tests = HostStateMachineTests()
    for seed in UInt64(0)..<(isThorough ? 3000 : 100) {
      let lab = SimulatedLab(seed: seed, bundle: try HostStateMachineTests.bundle.get(), facts: try tests.facts())
      lab.run()
      try #require(lab.violations.isEmpty, "seed \(seed)")
      faultsWithoutSession.formUnion(lab.faultsWithoutSession)
    }
    #expect(faultsWithoutSession == Set(SimulatedLab.Fault.allCases))
  }
}
