import Files
import Foundation
import Processes
import TestKit
import Testing

extension EndToEndTests {
  /// Hosts that their owners, other users and other studies use as well; see `FakeHosts`.
  @Suite(.enabled(if: SmallDisk.isSupported, "mounts need root")) struct SharedHostTests {
    private static let otherUser: uid_t = 65_534

    /// Prefixes a command that another user runs.
    private static let asOtherUser = [
      "setpriv", "--reuid", "\(otherUser)", "--regid", "\(otherUser)", "--clear-groups",
    ]

    private let sandbox: StudySandbox
    private let environment: [String: String]

    init() throws {
      try FakeHosts.programCopy.get()
      (sandbox, environment) = try FakeHosts.sandbox(
        hosts: "  - {host: desktop, device: cpu}", tinyStudy: SmallStudy.text(arms: [SmallStudy.endlessArm], trials: 1))
      try desktopFolder.makeDirectory()
      try #require(chmod(desktopFolder.path, 0o1777) == 0)
    }

    /// The `/tmp` of the host `desktop`.
    private var desktopFolder: URL { sandbox.root.appending(path: "desktop-tmp") }

    private var trialLog: String { sandbox.text("output/logs/trials/size-endless-00.log") }

    private func processes(_ command: String) -> [pid_t] {
      let ours = ProcessList.all(usingTemporaryDirectory: sandbox.root)
      return ProcessList.all(whose: "cmdline", contains: "/heatsweep\0\(command)\0").filter(ours.contains)
    }

    private func awaitTraining(attempt: Int) throws {
      try eventually("attempt \(attempt) trains: \(trialLog)") { trialLog.contains("attempt \(attempt): epoch") }
    }

    private func awaitStatus(_ text: String) throws {
      try eventually("the status says '\(text)': \(sandbox.text("output/logs/study.log"))") {
        try sandbox.run("status", "output").output.contains(text)
      }
    }

    /// Runs the manual's command for a pause as another user, with another time.
    private func pause(until time: String) throws {
      let page = repositoryRoot.appending(path: "Sources/Interface/HeatsweepKit/Manual.docc/lab-machines.md")
      let match = try String(contentsOf: page, encoding: .utf8).firstMatch(of: /touch -d '[^']+' \/tmp\/([^`]+)/)
      let script = "USER=bob; touch -d '\(time)' \(try #require(match).1)"
      // The other user may not enter the sandbox.
      let command = ["env", "-C", desktopFolder.path] + Self.asOtherUser + ["/bin/sh", "-c", script]
      try #require(try PipedProcess(command).wait() == .exited(0))
    }

    private func loseLogins(of run: ProgramRun) throws {
      try sandbox.write("", to: "logins-fail")
      for connection in WorkerProcess.all(of: run) {
        kill(-connection, SIGKILL)
      }
      try eventually("logins fail: \(run.errors)") { run.errors.contains("the ticket has expired") }
    }

    @Test func `pauses, restarts and the removal of a host do not depend on ssh`() throws {
      let run = try sandbox.start(FakeHosts.arguments, environment: environment)
      try awaitTraining(attempt: 1)
      try pause(until: "2099-01-02 03:04")
      try awaitStatus("desktop: paused by \(userName(of: Self.otherUser)) until 2099-01-02 03:04")
      try eventually("the worker has left") { processes("worker").isEmpty }
      #expect(!sandbox.checkpoints("size-endless-00").isEmpty)

      try loseLogins(of: run)
      try pause(until: "1 minute ago")
      try awaitTraining(attempt: 2)
      kill(try #require(processes("worker").first), SIGTERM)
      try awaitTraining(attempt: 3)
      try pause(until: "+4 hours")
      try eventually("the worker has left") { processes("worker").isEmpty }
      try pause(until: "1 minute ago")
      try awaitTraining(attempt: 4)

      try FakeHosts.writeHostFile("  - down", in: sandbox)
      try eventually("nothing is left on the host: \(run.errors)") {
        (processes("worker") + processes("agent")).isEmpty
      }
      // Each worker has signed off.
      #expect(!trialLog.contains("attempt 5") && !trialLog.contains(": lost "), "\(trialLog)")
    }

    @Test(arguments: [true, false]) func `pause holds for workers without a host file`(isManual: Bool) throws {
      let endpoint = "ipc://\(sandbox.root.path)/socket"
      let study = ["tiny.yaml", "--output", "output"]
      if isManual { _ = try sandbox.start(["coordinator", "--bind", endpoint] + study) }
      let arguments = isManual ? ["worker", "--connect", endpoint] : ["run", "--workers", "1"] + study
      // This gives the command the `/tmp` of the host `desktop`.
      let command = "exec " + ([ProgramRun.program.path] + arguments).map(\.shellWord).joined(separator: " ")
      let run = try ProgramRun(
        ["desktop", command], in: sandbox.root, program: sandbox.root.appending(path: "programs/ssh"))
      try awaitTraining(attempt: 1)
      try pause(until: "2099-01-02 03:04")
      try eventually("the pause is named: \(run.errors)") { run.errors.contains("until 2099-01-02 03:04") }
      try eventually("the worker has left") { trialLog.contains("attempt 1: requeued") }
      #expect(!trialLog.contains("attempt 2") && !sandbox.checkpoints("size-endless-00").isEmpty)
      try pause(until: "1 minute ago")
      try awaitTraining(attempt: 2)
      #expect(!trialLog.contains(": lost "), "\(trialLog)")
    }

    @Test func `agent starts no worker for a study that has died during a pause, and cleans up when it ends`() throws {
      try pause(until: "+4 hours")
      let run = try sandbox.start(FakeHosts.arguments, environment: environment)
      try eventually("the host is paused: \(run.errors)") { run.errors.contains("desktop: paused by") }
      run.signal(SIGKILL)
      try eventually("the coordinator has exited") { WorkerProcess.hasEnded(run.identifier) }
      try pause(until: "1 minute ago")
      // By the end of another study on the host, the agent has seen that the pause is over.
      try sandbox.write(SmallStudy.text(), to: "small.yaml")
      let other = try sandbox.start(
        ["run", "small.yaml", "--hosts", "hosts.yaml", "--output", "other"], environment: environment)
      #expect(try other.waitForExit() == 0 && processes("worker").isEmpty, "\(other.errors)")

      func studyFolders() throws -> [String] {
        try FileManager.default.contentsOfDirectory(atPath: sandbox.root.path + "/cache").filter {
          $0.hasPrefix("study-")
        }
      }

      #expect(try studyFolders().count == 1)
      for agent in processes("agent") {
        kill(agent, SIGTERM)
      }
      try eventually("the agent has cleaned up") { try studyFolders().isEmpty }
    }

    @Test func `dead study gives its cores to another one`() throws {
      let threads = ProcessInfo.processInfo.activeProcessorCount
      let hosts = "{directory: \(FakeHosts.directory.path), threads: \(threads), device: cpu, hosts: [here]}"
      try sandbox.write(hosts, to: "hosts.yaml")
      try sandbox.write(SmallStudy.text(arms: ["{name: a, epochs: 20}"], trials: 100), to: "tiny.yaml")
      let dead = try sandbox.start(FakeHosts.arguments, environment: environment)
      try sandbox.waitForTraining(of: "size-a-00")
      dead.signal(SIGKILL)
      try sandbox.write(SmallStudy.text(arms: ["{name: a}"]), to: "small.yaml")
      let other = try sandbox.start(
        ["run", "small.yaml", "--hosts", "hosts.yaml", "--output", "other"], environment: environment)
      #expect(try other.waitForExit() == 0, "\(other.errors)")
    }

    @Test func `worker does not train without an agent`() throws {
      let run = try sandbox.start(FakeHosts.arguments, environment: environment)
      try awaitTraining(attempt: 1)
      try loseLogins(of: run)
      kill(try #require(processes("agent").first), SIGKILL)
      try eventually("the worker has left") { processes("worker").isEmpty }
      #expect(!sandbox.checkpoints("size-endless-00").isEmpty)
    }

    @Test func `host that was removed while the coordinator was dead loses its workers`() throws {
      let first = try sandbox.start(FakeHosts.arguments, environment: environment)
      try awaitTraining(attempt: 1)
      first.signal(SIGKILL)
      try eventually("the coordinator has exited") { WorkerProcess.hasEnded(first.identifier) }
      try FakeHosts.writeHostFile("  - {host: here, device: cpu}", in: sandbox)
      let second = try sandbox.start(FakeHosts.arguments, environment: environment)
      try eventually("the other host has the trial: \(second.errors)") { trialLog.contains("started on here-1") }
      try eventually("one agent and one worker are left") { (processes("worker") + processes("agent")).count == 2 }
    }

    @Test func `host with a new address stops its workers at the old one`() throws {
      let run = try sandbox.start(FakeHosts.arguments, environment: environment)
      try awaitTraining(attempt: 1)
      let old = processes("worker") + processes("agent")
      try FakeHosts.writeHostFile("  - {host: here, name: desktop, device: cpu}", in: sandbox)
      try awaitTraining(attempt: 2)
      #expect(old.allSatisfy(WorkerProcess.hasEnded), "\(run.errors)")
    }

    @Test func `idle_only yields to the programs of another user`() throws {
      // Several sessions get a large part of the cores even beside other tests.
      let hogs = try (0..<16).map { _ in
        try PipedProcess(Self.asOtherUser + ["/bin/sh", "-c", "while :; do :; done"], startsNewSession: true)
      }
      // A worker needs all cores.
      try FakeHosts.writeHostFile("  - {host: desktop, device: cpu, idle_only: true, threads: 1024}", in: sandbox)
      let run = try sandbox.start(FakeHosts.arguments, environment: environment)
      try eventually("the load is noticed: \(run.errors)") {
        run.errors.contains("desktop: the programs of \(userName(of: Self.otherUser)) are using its cores")
      }
      withExtendedLifetime(hogs) {}
    }

    @Test func `host with a full disk gets no trials until it has space`() throws {
      let host = sandbox.root.appending(path: "host")
      try host.appending(path: "sweeps").makeDirectory()
      symlink(FakeHosts.directory.appending(path: "programs").path, host.appending(path: "programs").path)
      let disk = try SmallDisk(at: host.appending(path: "sweeps"), kilobytes: 64_000)
      defer { disk.unmount() }
      try FakeHosts.writeHostFile("  - {host: here, device: cpu}", in: sandbox, isIsolated: true)
      let run = try sandbox.start(FakeHosts.arguments, environment: environment)
      try awaitTraining(attempt: 1)
      disk.fill()
      try awaitStatus("here: its disk is full, so it gets no trials until there is space in \(host.path)")
      try eventually("the worker has left") { processes("worker").isEmpty }
      #expect(!trialLog.contains("attempt 2"))
      disk.free()
      try awaitTraining(attempt: 2)
      #expect(!run.errors.contains("failed on"), "\(run.errors)")
    }

    @Test(arguments: [true, false]) func `small study does not wait for the end of a large one`(usesHost: Bool) throws {
      // One worker takes all cores.
      let threads = ProcessInfo.processInfo.activeProcessorCount
      let hosts = "{directory: \(FakeHosts.directory.path), threads: \(threads), device: cpu, hosts: [here]}"
      try sandbox.write(hosts, to: "hosts.yaml")
      let options = usesHost ? ["--hosts", "hosts.yaml"] : ["--threads", "\(threads)", "--device", "cpu"]
      try sandbox.write(SmallStudy.text(arms: ["{name: a, epochs: 5}"], trials: 1000), to: "large.yaml")
      try sandbox.write(SmallStudy.text(arms: ["{name: a}"]), to: "small.yaml")
      let large = try sandbox.start(["run", "large.yaml", "--output", "large"] + options, environment: environment)

      func finishedCount() -> Int {
        sandbox.text("large/logs/study.log").matches(of: /\bdone in\b/).count
      }

      try eventually("the large study runs: \(large.errors)") { finishedCount() > 0 }
      let small = try sandbox.start(["run", "small.yaml", "--output", "output"] + options, environment: environment)
      #expect(try small.waitForExit() == 0, "\(small.errors)")
      #expect(small.errors.contains("the study in \(sandbox.root.path)/large is using its cores"), "\(small.errors)")
      let count = finishedCount()
      try eventually("the large study goes on: \(large.errors)") { finishedCount() > count }
      // No trial was interrupted.
      #expect(try !sandbox.succeed(["status", "large"]).output.contains("incidents"))
    }
  }
}
