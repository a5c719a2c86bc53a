import Foundation
import TestKit
import Testing

@Suite struct WaitingTests {
  /// The failures of the second trial show that the timeout has passed twice.
  @Test func `trial that waits for the coordinator's data does not time out, unlike one that hangs`() throws {
    let sweep = try FixtureSweep(["needs-data", "hangs"])
    let run = try sweep.start(workers: 2, environment: ["FIXTURE_STALL": "1"])
    try eventually("the second trial times out: \(run.errors)") {
      (try? sweep.stored().trials[1].failures) ?? 0 >= 2
    }
    try sweep.release()
    #expect(try run.exitCode() == 0, "\(run.errors)")
    let trial = try sweep.stored().trials[0]
    #expect(trial.state == .done && trial.failures == 0, "\(run.errors)")
  }
}
