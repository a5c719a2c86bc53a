import Cluster
import Foundation
import Logging
import Processes
import Studies
import TestKit
import Testing

extension EndToEndTests {
  /// A worker with a valid key that forges results, among two honest hosts.
  @Suite(.enabled(if: NetworkLab.isSupported, "network namespaces with sshd cannot be made here"))
  struct ForgedResultTests {
    /// Returns the results and files of an honest run, but with a robust accuracy that is off by one image.
    private struct Forger: TrialRunner {
      let honestRun: URL

      /// The logs of the honest workers, which have to join before the study ends.
      let logs: [URL]

      func run(_ session: TrialSession) throws -> TrialOutcome {
        try eventually("the others have joined") {
          logs.allSatisfy { (try? String(contentsOf: $0, encoding: .utf8))?.contains("joined the study") == true }
        }
        let stored = try StoredStudy(directory: honestRun).trials[session.trialNumber]
        var result = try JSONDecoder().decode(TrialResult.self, from: try #require(stored.result))
        let honest = try #require(result.robustness?.robustAccuracy)
        result.robustness?.misledAccuracy = .measured(honest + (honest < 0.5 ? 0.025 : -0.025))
        for name in TrialResult.fileNames {
          try FileManager.default.copyItem(
            at: honestRun.appending(path: "models/\(stored.id)/\(name)"),
            to: session.artifactDirectory.appending(path: name))
        }
        let payload = try JSONEncoder().encode(result)
        return TrialOutcome(
          payload: payload, reproducible: payload, kind: .done, artifacts: TrialResult.fileNames)
      }
    }

    @Test(arguments: [nil, "avx512"])
    func `slightly forged robust accuracy is found among mixed CPUs, whichever set is stated`(
      instructionSet: String?
    ) throws {
      let text = SmallStudy.text(arms: ["{name: a}"], trials: 1, "verify: 1")
        .replacing("test: 4", with: "test: 40").replacing("scenario: size", with: "scenario: corner")
      let sandbox = try StudySandbox(study: text)
      let lab = try NetworkLab(machines: 2, in: sandbox)
      try sandbox.succeed(["run", "small.yaml", "--workers", "1", "--device", "cpu", "--output", "honest"])
      let keys = try sandbox.succeed(["keys", "make", "lab1", "lab2", "forger"]).output.split(separator: "\n")
      let coordinator = try sandbox.start([
        "coordinator", "small.yaml", "--bind", "tcp://0.0.0.0:*", "--output", "output",
      ])
      try eventually("it listens: \(coordinator.errors)") { coordinator.errors.contains("small: 1 trial") }
      let port = try #require(coordinator.errors.firstMatch(of: /listening on tcp:\/\/.*:(\d+)/)?.1)

      var options = WorkerOptions(
        endpoint: "tcp://127.0.0.1:\(port)", build: try CurrentExecutable.buildID(of: ProgramRun.program.path))
      options.keyFile = URL(filePath: String(keys[2]))
      options.directory = sandbox.root.appending(path: "forger")
      options.identity = "forger"
      options.instructionSet = instructionSet
      let logs = lab.machines.map { sandbox.root.appending(path: "lab\($0.number).log") }
      let forger = Forger(honestRun: sandbox.root.appending(path: "honest"), logs: logs)
      let hasExited = DispatchSemaphore(value: 0)
      Thread.detachNewThread { [options] in
        _ = try? Worker(options: options, runner: forger, log: Logger(label: "") { _ in SwiftLogNoOpLogHandler() })
          .run()
        hasExited.signal()
      }
      try eventually("the forger has the trial") { sandbox.exists("logs/trials/size-a-00.log") }
      let workers = try lab.machines.enumerated().map { index, machine in
        try lab.start(
          [
            ProgramRun.program.path, "worker",
            "--connect", "tcp://\(machine.localAddress):\(port)", "--key",
            String(keys[index]), "--device", "cpu", "--directory", "\(sandbox.root.path)/lab\(machine.number)",
          ], on: machine, environment: index == 0 ? ["HEATSWEEP_MAX_CPU_ISA": "AVX2"] : [:], log: logs[index])
      }
      #expect(try coordinator.waitForExit() == 0, "\(coordinator.errors)")
      withExtendedLifetime(workers) { hasExited.wait() }
      #expect(coordinator.errors.contains(/gets no more trials, .* robust_accuracy is\s/), "\(coordinator.errors)")
      #expect(try sandbox.reproducibleResults(in: "output") == sandbox.reproducibleResults(in: "honest"))
    }
  }
}
