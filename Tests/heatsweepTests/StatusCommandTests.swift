import Foundation
import TestKit
import Testing

extension EndToEndTests {
  /// The command `heatsweep status`.
  @Suite struct StatusCommandTests {
    private func lines(_ run: ProgramRun) -> [Substring] {
      run.output.split(separator: "\n")
    }

    private func object(_ line: some StringProtocol) throws -> [String: Any] {
      try #require(try JSONSerialization.jsonObject(with: Data(line.utf8)) as? [String: Any])
    }

    @Test func `watch shows a running study until it ends`() throws {
      let sandbox = try StudySandbox()
      let study = try sandbox.start([
        "coordinator", "tiny.yaml", "--bind", "ipc://socket", "--workers", "2", "--output", "output",
      ])
      let worker = try WorkerProcess.pausedWhileTraining(study, sandbox)
      #expect(study.errors.contains("listening on ipc://socket\n"))
      let watches = try [["status", "output", "--watch"], ["status", "output", "--watch", "--json"]].map {
        try sandbox.start($0)
      }
      for watch in watches {
        try eventually("the status is printed; the program wrote: \(watch.errors)") { !lines(watch).isEmpty }
      }
      // The status is updated once per second.
      var status = ""
      try eventually("both workers and the trial \(worker.trial) are shown: \(status)") {
        status = try sandbox.run("status", "output").output
        return status.contains("workers: 2\n") && status.contains("\(worker.trial) ")
      }
      #expect(status.hasPrefix("tiny: running, "))
      let json = try object(try sandbox.run("status", "output", "--json").output)
      #expect(json["state"] as? String == "running" && (json["workers"] as? [[String: Any]])?.count == 2)

      kill(worker.identifier, SIGCONT)
      #expect(try study.waitForExit() == 0, "\(study.errors)")
      for watch in watches {
        #expect(try watch.waitForExit() == 0, "\(watch.errors)")
      }
      #expect(lines(watches[0]).first?.hasPrefix("tiny: running, ") == true, "\(watches[0].output)")
      #expect(watches[0].output.contains("\ntiny: complete, 8/8 trials finished"), "\(watches[0].output)")
      #expect(lines(watches[0]).last?.hasPrefix("report: ") == true, "\(watches[0].output)")
      let last = try object(try #require(lines(watches[1]).last))
      #expect(last["state"] as? String == "complete")
      #expect((last["trials"] as? [String: Int])?["done"] == 8)
    }

    @Test func `watch waits for a study that is starting`() throws {
      let sandbox = try StudySandbox()
      try sandbox.write(LabStudy.text, to: "tiny.yaml")
      let early = try sandbox.start(["status", "output", "--watch"])
      try eventually("the command waits: \(early.errors)") {
        early.errors.contains("output: waiting for a coordinator\n")
      }
      let first = try sandbox.startStudy()
      try eventually("the study is shown: \(early.errors)") { early.output.hasPrefix("tiny: running, ") }
      first.signal(SIGKILL)
      try first.waitForExit()
      #expect(try early.waitForExit() == 0)
      // The study is stopped, and about to be resumed.
      let late = try sandbox.start(["status", "output", "--watch"])
      try eventually("the command waits: \(late.errors)") { late.errors.contains("waiting for a coordinator") }
      #expect(try sandbox.startStudy().waitForExit() == 0)
      #expect(try late.waitForExit() == 0)
      #expect(!late.output.contains("stopped"), "\(late.output)")
    }

    @Test func `watch of a finished study exits`() throws {
      let sandbox = try FinishedStudy.reference.get().sandbox()
      let run = try sandbox.run("status", "output", "--watch")
      #expect(try run.waitForExit() == 0)
      #expect(
        lines(run).first == "tiny: complete, 8/8 trials finished: done 8, diverged 0, failed 0, running 0, pending 0")
      #expect(lines(run).count { $0.hasPrefix("* Used by predict and export") } == 1, "\(run.output)")
      #expect(["Experiment size", "Experiment marker"].allSatisfy(run.output.contains), "\(run.output)")
    }
  }
}
