import StudyRuns
import Testing
import Training

@Suite struct ProgressRelayTests {
  @Test func `long phase without reports still shows progress`() {
    let start = ContinuousClock.now
    var reports: [String] = []
    let relay = ProgressRelay(at: start) { reports.append("\($0.fraction) \($0.description)") }
    relay.report(TrialProgress(fraction: 0.9, description: "epoch 10/10"), at: start)
    for second in 1...25 {
      relay.sendHeartbeatIfDue(at: start + .seconds(second))
    }
    // The coordinator ignores a report with a lower fraction.
    relay.report(TrialProgress(fraction: 0, description: "features"), at: start + .seconds(26))
    #expect(reports == ["0.9 epoch 10/10", "0.9 epoch 10/10 (+10 s)", "0.9 epoch 10/10 (+20 s)", "0.9 features"])
  }
}
