import Cluster
import Foundation
import Logging
import Networks
import Processes
import StudyRuns
import TestKit
import Testing
import Training
import TrialResults

extension EndToEndTests {
  /// A worker cannot crash its coordinator, and a crash is told from a kill.
  @Suite struct CoordinatorCrashTests {
    /// Trains honestly, but changes the description in the weights of its first attempt.
    private struct Forger: TrialRunner {
      let honest = StudyTrialRunner(features: FeatureCache(directory: nil), build: "")

      func run(_ session: TrialSession) throws -> TrialOutcome {
        let outcome = try honest.run(session)
        guard session.attemptNumber == 1 else { return outcome }
        let url = session.stagingDirectory.appending(path: TrialResult.weightsFileName)
        var file = try Safetensors(contentsOf: url)
        let neighbor = #""maxFeatureLayerIndex":"#
        file.metadata = file.metadata.mapValues {
          $0.replacing(neighbor, with: #""firstTrainedLayerIndex":\#(Int.min),"# + neighbor)
        }
        try file.write(to: url)
        return outcome
      }
    }

    private func coordinatorArguments(in sandbox: StudySandbox) -> [String] {
      ["coordinator", "small.yaml", "--bind", "ipc://\(sandbox.root.path)/socket", "--output", "output"]
    }

    @Test func `weights whose first trained layer is the smallest integer are rejected, and the study completes`()
      throws
    {
      let sandbox = try StudySandbox(study: SmallStudy.text(arms: ["{name: a}"], trials: 1))
      let coordinator = try sandbox.start(coordinatorArguments(in: sandbox))
      try eventually("it listens: \(coordinator.errors)") { coordinator.errors.contains("small: 1 trial") }
      var options = WorkerOptions(
        endpoint: "ipc://\(sandbox.root.path)/socket", build: try CurrentExecutable.buildID(of: ProgramRun.program.path)
      )
      options.directory = sandbox.root.appending(path: "forger")
      options.identity = "forger"
      let hasExited = DispatchSemaphore(value: 0)
      Thread.detachNewThread { [options] in
        _ = try? Worker(options: options, runner: Forger(), log: Logger(label: "") { _ in SwiftLogNoOpLogHandler() })
          .run()
        hasExited.signal()
      }
      try #require(try coordinator.waitForExit() == 0, "\(coordinator.errors)")
      hasExited.wait()
      let reason =
        /invalid result: .*firstTrainedLayerIndex: expected a number from 0 to \d+, found -9223372036854775808/
      #expect(coordinator.errors.contains(reason), "\(coordinator.errors)")
      #expect(try sandbox.column("attempts") == ["size-a-00": "2"])
    }

    private func expectCrash(by signal: Int32, in sandbox: StudySandbox) throws {
      let line = "the coordinator crashed with \(ExitStatus.signalled(signal).description)"
      let status = try sandbox.run("status", "output").output
      #expect(status.contains("small: died") && status.contains(line) && !status.contains("killed"), "\(status)")
      #expect(try sandbox.succeed(["logs", "output"]).output.contains(line))
    }

    /// Batch jobs run the command `coordinator`.
    @Test func `status and logs name the crash of a coordinator, and do not blame the next one for it`() throws {
      let sandbox = try StudySandbox(study: SmallStudy.text(arms: ["{name: a}"], trials: 1))
      for signal in [SIGILL, SIGKILL] {
        let coordinator = try sandbox.start(coordinatorArguments(in: sandbox))
        try eventually("it runs: \(coordinator.errors)") { coordinator.errors.contains("small: 1 trial") }
        try eventually("a status is saved") { (try? StoredStudy(directory: sandbox.output))?.header.lastRunTime != nil }
        coordinator.signal(signal)
        #expect(try coordinator.waitForExit() == -signal)
        if signal != SIGKILL { try expectCrash(by: signal, in: sandbox) }
      }
      let status = try sandbox.run("status", "output").output
      #expect(status.contains("it was killed") && !status.contains("crashed"), "\(status)")
    }

    @Test(arguments: [false, true])
    func `status and logs name the crash of a run in the foreground or the background`(isDetached: Bool) throws {
      let sandbox = try StudySandbox(study: SmallStudy.text(arms: [SmallStudy.endlessArm], trials: 1))
      let detached = isDetached ? try DetachedStudy(SmallStudy.run, in: sandbox) : nil
      let process = try detached?.process ?? sandbox.start(SmallStudy.run).identifier
      try sandbox.waitForTraining(of: "size-endless-00")
      kill(process, SIGSEGV)
      try eventually("the coordinator has ended") { !StudyStore.isLocked(sandbox.output) }
      try withExtendedLifetime(detached) { try expectCrash(by: SIGSEGV, in: sandbox) }
    }
  }
}
