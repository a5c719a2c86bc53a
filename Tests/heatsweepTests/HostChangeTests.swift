import Documents
import Foundation
import TestKit
import Testing

extension EndToEndTests {
  /// Hosts and programs that change during a study.
  @Suite struct HostChangeTests {
    private func process(of worker: String, _ sandbox: StudySandbox) throws -> pid_t {
      try #require(sandbox.log(worker).matches(of: /process=(\d+)/).last.flatMap { pid_t($0.1) })
    }

    @Test func `host is added during a study, after a mistake in the host file`() throws {
      let (sandbox, environment) = try FakeHosts.sandbox(
        hosts: "  - {name: first, host: here}\n", tinyStudy: TinyStudy.light)
      let run = try sandbox.start(FakeHosts.arguments, environment: environment)
      // The study cannot finish in the meantime.
      try sandbox.pausing(["first-1"]) {
        let hosts = "  - {name: first, host: here}\n  - {name: second, host: here}\n"
        try FakeHosts.writeHostFile(hosts.replacing("second, host", with: "second, hsot"), in: sandbox)
        try eventually("the mistake is reported: \(run.errors)") {
          run.errors.contains(
            "hosts.yaml:5: hosts[1].hsot: unknown field; did you mean `host`?; the previous version of the host file "
              + "stays in effect"
          )
        }
        try FakeHosts.writeHostFile(hosts, in: sandbox)
        try eventually("the new host trains: \(run.errors)") { sandbox.log("second-1").contains("starting ") }
        #expect(run.errors.contains("host file: added second"))
      }
      #expect(try run.waitForExit() == 0, "\(run.errors)")
      try sandbox.expectMatchesReference()
    }

    @Test func `removed host stops its worker and keeps no files of the study`() throws {
      let second = "  - {name: second, host: here}\n"
      let (sandbox, environment) = try FakeHosts.sandbox(
        hosts: "  - {name: first, host: here}\n" + second, isIsolated: true)
      try sandbox.write(LabStudy.text, to: "tiny.yaml")
      let run = try sandbox.start(FakeHosts.arguments, environment: environment)
      for name in ["first-1", "second-1"] {
        try eventually("\(name) trains: \(run.errors)") { sandbox.log(name).contains("starting ") }
      }
      // The study cannot finish in the meantime.
      try sandbox.pausing(["second-1"]) {
        let worker = try process(of: "first-1", sandbox)
        try FakeHosts.writeHostFile(second, in: sandbox, isIsolated: true)
        try eventually("the worker exits: \(run.errors)") { WorkerProcess.hasEnded(worker) }
        try eventually("the change is reported: \(run.errors)") { run.errors.contains("host file: removed first") }
        let host = sandbox.root.appending(path: "host").path
        try eventually("its files are removed") {
          // Fails while directories are being removed.
          let paths = try? FileManager.default.subpathsOfDirectory(atPath: host)
          return paths?.contains { $0.contains("/first") } == false
        }
      }
      #expect(try run.waitForExit() == 0, "\(run.errors)")
      try LabStudy.expectMatchesReference(sandbox)
    }

    @Test func `workers run only at the given times, while nobody uses the host, and with low priority`() throws {
      let hour = Calendar.current.component(.hour, from: Date())
      let hours = "\((hour + 2) % 24):00-\((hour + 4) % 24):00"
      let (sandbox, environment) = try FakeHosts.sandbox(
        hosts: "  - {host: here, hours: \"\(hours)\"}\n", tinyStudy: TinyStudy.light)
      let run = try sandbox.start(FakeHosts.arguments, environment: environment)
      try eventually("the host waits: \(run.errors)") { run.errors.contains("here: runs workers only at \(hours)") }

      // A new terminal counts as used.
      let terminal = open("/dev/ptmx", O_RDWR | O_NOCTTY)
      defer { close(terminal) }
      try #require(terminal >= 0)
      try FakeHosts.writeHostFile("  - {host: here, idle_only: true}\n", in: sandbox)
      try eventually("the user is noticed: \(run.errors)") { run.errors.contains(" is using it") }
      #expect(sandbox.log("here-1") == "")

      try FakeHosts.writeHostFile("  - {host: here, nice: 7}\n", in: sandbox)
      try eventually("the worker trains: \(run.errors)") { sandbox.log("here-1").contains("starting ") }
      let worker = try process(of: "here-1", sandbox)
      // The value is relative to that of the launch.
      let kind = __priority_which_t(PRIO_PROCESS.rawValue)
      #expect(getpriority(kind, id_t(worker)) == min(19, getpriority(kind, 0) + 7))
      #expect(try run.waitForExit() == 0, "\(run.errors)")
      try sandbox.expectMatchesReference()
    }

    @Test func `this machine can be a host without ssh`() throws {
      let (sandbox, _) = try FakeHosts.sandbox(hosts: "  - local\n", tinyStudy: TinyStudy.short)
      let run = try sandbox.start(FakeHosts.arguments)
      #expect(try run.waitForExit() == 0, "\(run.errors)")
      #expect(run.errors.contains("local: finished 8 trials"))
      try sandbox.expectMatchesReference()
    }

    @Test func `study continues after its program was replaced by another build`() throws {
      let sandbox = try StudySandbox(tinyStudy: TinyStudy.light)
      let program = sandbox.root.appending(path: "heatsweep")
      try FileManager.default.copyItem(at: ProgramRun.program, to: program)
      let run = try ProgramRun(
        ["run", "tiny.yaml", "--workers", "1", "--output", "output"], in: sandbox.root, program: program)
      defer {
        if run.isRunning { run.signal(SIGKILL) }
      }
      try eventually("the worker trains: \(run.errors)") { sandbox.log("worker-1").contains("starting ") }
      let worker = try process(of: "worker-1", sandbox)
      #expect(try String(contentsOfFile: "/proc/\(worker)/comm", encoding: .utf8) == "heatsweep\n")
      // Like a package manager, replaces the file under its name.
      let replacement = sandbox.root.appending(path: "new")
      try FileManager.default.copyItem(at: URL(filePath: "/bin/true").resolvingSymlinksInPath(), to: replacement)
      #expect(rename(replacement.path, program.path) == 0)
      kill(worker, SIGKILL)
      #expect(try run.waitForExit() == 0, "\(run.errors)")
      try sandbox.expectMatchesReference()
    }
  }

  /// A study that grows in a lab that changes.
  @Suite(.enabled(if: NetworkLab.isSupported, "network namespaces with sshd cannot be made here"))
  struct GrowingStudyTests {
    private static func study(arms: Int, trials: Int) -> String {
      let losses = ["cross_entropy", "mse", "mse\n    mitigation: {type: paper, weight: 1}"]
      return """
        name: growing
        seed: 3
        images: {training: 32, validation: 8, test: 4}
        epochs: 8
        batch_size: 8
        trials_per_arm: \(trials)
        min_validation_accuracy: 0
        learning_rate: {low: 5e-4, high: 1e-3}
        arms:
        \(losses.prefix(arms).enumerated().map { "  - name: arm\($0)\n    classification_loss: \($1)\n" }.joined())
        experiments:
          - {name: size, scenario: size}
        \(TinyStudy.lightModel)
        """
    }

    /// The trials that finished during a launch, in order.
    private func finishedTrials(_ run: ProgramRun) -> [String] {
      run.errors.matches(of: /(?m)^(\S+) (?:done|diverged) in\b/).map { String($0.1) }
    }

    @Test func `study grows from 4 to 12 trials while hosts join and leave, without training any trial twice`() throws {
      let sandbox = try StudySandbox()
      let lab = try NetworkLab(machines: 2, in: sandbox)
      try sandbox.write(Self.study(arms: 2, trials: 2), to: "growing.yaml")
      try sandbox.write(lab.hostFile(base: sandbox.root, count: 1), to: "hosts.yaml")
      let arguments = ["run", "growing.yaml", "--hosts", "hosts.yaml", "--output", "output"]
      let first = try sandbox.start(arguments, environment: lab.environment)
      #expect(try first.waitForExit() == 0, "\(first.errors)")
      #expect(Set(finishedTrials(first)).count == 4)

      // The first host has received a compressed copy of the program.
      try lab.disableCompression()
      let whole = Self.study(arms: 3, trials: 4)
      try sandbox.write(whole, to: "growing.yaml")
      let second = try sandbox.start(arguments, environment: lab.environment)
      // The study cannot finish before the second host joins.
      try sandbox.pausing(["lab1-1"]) {
        try sandbox.write(lab.hostFile(base: sandbox.root), to: "hosts.yaml")
        try eventually("lab2 trains: \(second.errors)") { sandbox.log("lab2-1").contains("starting ") }
        // Nor before the first host leaves: the host file is read more slowly than these trials are trained.
        try sandbox.pausing(["lab2-1"]) {
          let names = try String(contentsOf: sandbox.root.appending(path: "hosts.yaml"), encoding: .utf8)
          try sandbox.write(names.replacing(/(?m)^.*name: lab1,.*\n/, with: ""), to: "hosts.yaml")
          try eventually("lab1 is removed: \(second.errors)") { second.errors.contains("host file: removed lab1") }
        }
      }
      #expect(try second.waitForExit() == 0, "\(second.errors)")
      #expect(finishedTrials(second).count == 8)
      #expect(Set(finishedTrials(first) + finishedTrials(second)).count == 12)
      let logs = sandbox.log("lab1-1") + sandbox.log("lab2-1")
      #expect(logs.components(separatedBy: "finished trial ").count - 1 == 12)

      let reference = try StudySandbox()
      try reference.write(whole, to: "growing.yaml")
      let run = try reference.run("run", "growing.yaml", "--workers", "1", "--output", "output")
      #expect(try run.waitForExit() == 0, "\(run.errors)")
      let tables = try [sandbox, reference].map { reproducible(try CSVTable(path: $0.file("results.csv").path)) }
      #expect(tables[0] == tables[1])
    }
  }
}
