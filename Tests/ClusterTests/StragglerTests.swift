import Cluster
import Foundation
import TestKit
import Testing

/// Worker processes on hosts of different speeds.
@Suite(.enabled(if: SmallDisk.isSupported, "renaming a host requires root")) struct StragglerTests {
  @Test func `fast host finishes the trial of a slow one from its checkpoint`() throws {
    let sweep = try FixtureSweep(["waits", "plain"])
    // Only the fast host gets past the middle of the first trial.
    for (host, file) in [("slow", "slow-host"), ("fast", "release")] {
      try FileManager.default.createDirectory(at: sweep.root.appending(path: host), withIntermediateDirectories: true)
      try Data().write(to: sweep.root.appending(path: "\(host)/\(file)"))
    }
    let run = try sweep.start(workers: 0, endpoint: sweep.endpoint, environment: ["FIXTURE_BACKUP_MARGIN": "0.8"])
    _ = try sweep.startWorker(sweep.endpoint, name: "a", directory: "slow", host: "slow")
    try eventually("the slow host trains") { sweep.exists("slow/trainings-t0") }
    _ = try sweep.startWorker(sweep.endpoint, name: "b", directory: "fast", host: "fast")
    #expect(try run.exitCode() == 0, "\(run.errors)")
    #expect(run.errors.contains("t0 is also assigned to b: a is slower"), "\(run.errors)")
    #expect(try sweep.trainings("t0", in: "fast").first?.contains(/^attempt 2 from step [1-5]$/) == true)
    #expect(try sweep.stored().hosts.map { "\($0.name) \($0.trials) \($0.lostAttempts)" } == ["fast 2 0"])
  }
}
