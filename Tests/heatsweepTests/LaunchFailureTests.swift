import Foundation
import TestKit
import Testing

extension EndToEndTests {
  /// Unreachable and incompatible hosts; see `FakeHosts`.
  @Suite struct LaunchFailureTests {
    private static let arguments = FakeHosts.arguments

    /// A single host needs no more than the first trials to be busy while a test disturbs it.
    private func sandbox(
      hosts: String, isIsolated: Bool = false, tinyStudy: String = TinyStudy.firstRound
    ) throws -> (StudySandbox, [String: String]) {
      try FakeHosts.sandbox(hosts: hosts, isIsolated: isIsolated, tinyStudy: tinyStudy)
    }

    @Test func `failing hosts are reported while the others finish the study`() throws {
      let names = ["here", "noisy", "down", "refuses", "unknown", "old", "silent", "babbles"]
      // The study lasts until all hosts have been tried.
      let (sandbox, environment) = try sandbox(hosts: names.map { "  - \($0)\n" }.joined(), tinyStudy: TinyStudy.text)
      // Other tests of this process use the same directory.
      let sweeps = FakeHosts.directory.appending(path: "sweeps").path
      let earlier = (try? FileManager.default.contentsOfDirectory(atPath: sweeps)) ?? []
      let run = try sandbox.start(Self.arguments, environment: environment)
      #expect(try run.waitForExit() == 0, "\(run.errors)")
      try sandbox.expectMatchesReference()
      for line in [
        "here: running 1 worker", "noisy: running 1 worker",
        "down: ssh: connect to host down port 22: No route to host; retrying in ",
        "refuses: alice@refuses: Permission denied (publickey). Set up login without a password",
        "unknown: Host key verification failed. Connect once with `ssh unknown` and accept its key; retrying in ",
        "old: cannot run workers: ", "it has glibc 2.5 (", "silent: the connection was lost",
        "babbles: expected lines of at most 131072 bytes", "here: finished ", "down: finished 0 trials",
      ] {
        #expect(run.errors.contains(line), "\(line): \(run.errors)")
      }
      #expect(!run.errors.contains("old: ssh"))
      // After the study, hosts only keep the program. The logs are collected in the output directory.
      let left = Set(try FileManager.default.contentsOfDirectory(atPath: sweeps)).subtracting(earlier)
      #expect(left == [])
      #expect(sandbox.log("here-1").contains("starting "))
    }

    @Test func `launch without any compatible host fails`() throws {
      let (sandbox, environment) = try sandbox(hosts: "  - old\n")
      let run = try sandbox.start(Self.arguments, environment: environment)
      #expect(try run.waitForExit() == 1)
      #expect(run.errors.contains("Error: no host can run workers"))
      #expect(run.errors.contains("old: cannot run workers: "))
    }

    @Test func `launch that reaches no host fails despite --detach, unless it has local workers`() throws {
      let (sandbox, environment) = try sandbox(
        hosts: "  - down\n  - refuses\n  - old\n", tinyStudy: SmallStudy.text(arms: ["{name: a}"], trials: 1))
      let run = try sandbox.start(Self.arguments + ["--detach"], environment: environment)
      #expect(try run.waitForExit() == 1)
      #expect(run.errors.contains(/(?s)No route to host.*Error: no host can run .*hosts.yaml/), "\(run.errors)")
      #expect(try sandbox.run("status", "output").output.hasPrefix("small: failed, "))
      try DetachedStudy(Self.arguments + ["--workers", "1"], in: sandbox, environment: environment).waitForExit()
      #expect(try sandbox.column("state") == ["size-a-00": "done"])
    }

    @Test func `workers reconnect to a restarted launch`() throws {
      let (sandbox, environment) = try sandbox(hosts: "  - here\n")
      let first = try sandbox.start(Self.arguments, environment: environment)
      try eventually("the worker trains: \(first.errors)") { sandbox.log("here-1").contains("starting ") }
      let process = try #require(sandbox.log("here-1").firstMatch(of: /process=(\d+)/).flatMap { pid_t($0.1) })
      first.signal(SIGKILL)
      try eventually("the launch has exited") { WorkerProcess.hasEnded(first.identifier) }
      #expect(!WorkerProcess.hasEnded(process))
      let second = try sandbox.start(Self.arguments, environment: environment)
      #expect(try second.waitForExit() == 0, "\(second.errors)")
      try sandbox.expectMatchesReference()
      // The worker process was not restarted, and exited at the end of the study.
      #expect(sandbox.log("here-1").components(separatedBy: "process=").count == 2, "\(sandbox.log("here-1"))")
      try eventually("the worker exits") { WorkerProcess.hasEnded(process) }
    }

    @Test func `launch of a copied directory has its own workers`() throws {
      let (sandbox, environment) = try sandbox(hosts: "  - here\n", isIsolated: true)
      let first = try sandbox.start(Self.arguments, environment: environment)
      try eventually("the worker trains: \(first.errors)") { sandbox.log("here-1").contains("starting ") }
      try sandbox.pausing(["here-1"]) {
        try FileManager.default.copyItem(at: sandbox.output, to: sandbox.root.appending(path: "copy"))
        try? FileManager.default.removeItem(at: sandbox.root.appending(path: "copy/study.lock"))
        let second = try sandbox.start(Self.arguments.dropLast() + ["copy"], environment: environment)
        try eventually("it starts a worker: \(second.errors)") { second.errors.contains("here: running 1 worker") }
        second.signal(SIGINT)
        #expect(try second.waitForExit() == 130, "\(second.errors)")
      }
      #expect(try first.waitForExit() == 0, "\(first.errors)")
      try sandbox.expectMatchesReference()
      #expect(sandbox.log("here-1").components(separatedBy: "process=").count == 2, "\(sandbox.log("here-1"))")
    }

    @Test func `agent finds workers that were started before the output directory was moved`() throws {
      let (sandbox, environment) = try sandbox(hosts: "  - here\n")
      let first = try sandbox.start(Self.arguments, environment: environment)
      try eventually("the worker trains: \(first.errors)") { sandbox.log("here-1").contains("starting ") }
      try sandbox.pausing(["here-1"]) {
        let moved = sandbox.root.appending(path: "moved")
        try FileManager.default.moveItem(at: sandbox.output, to: moved)
        try eventually("the launch has exited: \(first.errors)") { WorkerProcess.hasEnded(first.identifier) }
        // Only for the methods of the sandbox. The first launch may have created the directory again.
        try? FileManager.default.removeItem(at: sandbox.output)
        try FileManager.default.createSymbolicLink(at: sandbox.output, withDestinationURL: moved)
      }
      let second = try sandbox.start(Self.arguments.dropLast() + ["moved"], environment: environment)
      try eventually("the worker is connected: \(second.errors)") { second.errors.contains(" done in ") }
      try sandbox.pausing(["here-1"]) {
        func connectionCount() -> Int {
          second.errors.components(separatedBy: "here: running 1 worker").count
        }

        let count = connectionCount()
        for connection in WorkerProcess.all(of: second) {
          kill(connection, SIGKILL)
        }
        try eventually("the next agent finds the worker: \(second.errors)") { connectionCount() > count }
      }
      #expect(try second.waitForExit() == 0, "\(second.errors)")
      try sandbox.expectMatchesReference()
    }

    @Test func `damaged program copy on a host is replaced`() throws {
      let (sandbox, environment) = try sandbox(hosts: "  - here\n", isIsolated: true)
      try sandbox.write(SmallStudy.text(arms: ["{name: a}"], trials: 1), to: "tiny.yaml")
      #expect(try sandbox.start(Self.arguments, environment: environment).waitForExit() == 0)
      let programs = sandbox.root.appending(path: "host/programs")
      let build = try #require(try FileManager.default.contentsOfDirectory(atPath: programs.path).first)
      let libraries = programs.appending(path: "\(build)/lib")
      let names = try FileManager.default.contentsOfDirectory(atPath: libraries.path).sorted()
      try FileManager.default.removeItem(at: libraries.appending(path: names[0]))
      truncate(libraries.appending(path: names[1]).path, 1000)
      let run = try sandbox.start(Self.arguments.dropLast() + ["again"], environment: environment)
      #expect(try run.waitForExit() == 0, "\(run.errors)")
      #expect(
        run.errors.contains(
          "here: replacing a damaged copy of the program: lib/\(names[0]) is missing, lib/\(names[1]) has changed"
        ),
        "\(run.errors)")
    }

    @Test func `program copy that is damaged during a study is replaced`() throws {
      let (sandbox, environment) = try sandbox(hosts: "  - here\n", isIsolated: true)
      let run = try sandbox.start(Self.arguments, environment: environment)
      try eventually("the worker trains: \(run.errors)") { sandbox.log("here-1").contains("starting ") }
      let process = try #require(sandbox.log("here-1").firstMatch(of: /process=(\d+)/).flatMap { pid_t($0.1) })
      let programs = sandbox.root.appending(path: "host/programs")
      let build = try #require(try FileManager.default.contentsOfDirectory(atPath: programs.path).first)
      // The running agent keeps the file, but the worker cannot be restarted.
      try FileManager.default.removeItem(at: programs.appending(path: "\(build)/heatsweep"))
      kill(process, SIGKILL)
      #expect(try run.waitForExit() == 0, "\(run.errors)")
      for line in [
        "here: all its workers have failed: ", "here: replacing a damaged copy of the program: heatsweep is missing",
      ] {
        #expect(run.errors.contains(line), "\(run.errors)")
      }
      try sandbox.expectMatchesReference()
    }

    @Test func `launch waits while the disks of all hosts are full`() throws {
      let (sandbox, environment) = try sandbox(hosts: "  - full\n", tinyStudy: TinyStudy.short)
      try sandbox.write("", to: "disk-is-full")
      let run = try sandbox.start(Self.arguments, environment: environment)
      try eventually("the full disk is reported: \(run.errors)") {
        run.errors.contains(" has 1 MB free, but ") && run.errors.contains(" are required; retrying in 1 min 00 s")
      }
      try FileManager.default.removeItem(at: sandbox.root.appending(path: "disk-is-full"))
      // A new key causes an attempt at once.
      #expect(try sandbox.run("keys", "make", "full").waitForExit() == 0)
      #expect(try run.waitForExit() == 0, "\(run.errors)")
      try sandbox.expectMatchesReference()
    }

    @Test func `killed launch leaves no copy of the program in the temporary folder`() throws {
      let (sandbox, environment) = try sandbox(hosts: "  - here\n", isIsolated: true)
      let run = try sandbox.start(Self.arguments, environment: environment)
      try eventually("the program is copied: \(run.errors)") { run.errors.contains("here: copying the program") }
      run.signal(SIGKILL)
      try eventually("the launch has exited") { WorkerProcess.hasEnded(run.identifier) }
      // The sandbox is also the temporary folder.
      let left = try FileManager.default.contentsOfDirectory(atPath: sandbox.root.path)
      #expect(!left.contains { $0.hasPrefix("heatsweep") }, "\(left)")
    }

    @Test func `damaged record of the previous launch is reported, and not replaced`() throws {
      let (sandbox, environment) = try sandbox(hosts: "  - here\n")
      try FileManager.default.createDirectory(at: sandbox.output, withIntermediateDirectories: true)
      try Data("{".utf8).write(to: sandbox.file("launch.json"))
      let run = try sandbox.start(Self.arguments, environment: environment)
      #expect(try run.waitForExit() == 1)
      #expect(run.errors.contains("launch.json: the file is damaged; "), "\(run.errors)")
      #expect(try Data(contentsOf: sandbox.file("launch.json")) == Data("{".utf8))
    }

    @Test func `worker whose process file cannot be written is started only once`() throws {
      // The study lasts until the host is retried.
      let (sandbox, environment) = try sandbox(hosts: "  - here\n", tinyStudy: TinyStudy.text)
      try FileManager.default.createDirectory(at: sandbox.output, withIntermediateDirectories: true)
      let sweep = String(UUID().uuidString.lowercased().prefix(13))
      try Data(#"{"studyID":"\#(sweep)"}"#.utf8).write(to: sandbox.file("launch.json"))
      var status = stat()
      stat(sandbox.file("launch.json").path, &status)
      // A non-empty directory cannot be replaced by a file.
      let record = FakeHosts.directory.appending(path: "sweeps/\(sweep)-\(status.st_ino)/here/here-1.process")
      try FileManager.default.createDirectory(at: record.appending(path: "x"), withIntermediateDirectories: true)
      let run = try sandbox.start(Self.arguments, environment: environment)
      try eventually("the host is retried: \(run.errors)") {
        run.errors.components(separatedBy: "here-1.process").count > 2
      }
      try FileManager.default.removeItem(at: record)
      #expect(try run.waitForExit() == 0, "\(run.errors)")
      #expect(sandbox.log("here-1").components(separatedBy: "process=").count == 2, "\(sandbox.log("here-1"))")
      try sandbox.expectMatchesReference()
    }

    @Test func `all workers of a host use one key, which is not renewed after it was revoked`() throws {
      let (sandbox, environment) = try sandbox(hosts: "  - {host: here, workers: 2}\n")
      try sandbox.write(LabStudy.text, to: "tiny.yaml")
      let run = try sandbox.start(Self.arguments, environment: environment)
      let processes = try ["here-1", "here-2"].map { name in
        try eventually("\(name) trains: \(run.errors)") { sandbox.log(name).contains("starting ") }
        return try #require(sandbox.log(name).firstMatch(of: /process=(\d+)/).flatMap { pid_t($0.1) })
      }
      let keys = try sandbox.run("keys", "list").output.split(separator: "\n")
      #expect(keys.count == 1 && keys[0].hasPrefix("here  "), "\(keys)")
      #expect(try sandbox.run("keys", "revoke", "here").waitForExit() == 0)
      try eventually("the missing key is reported: \(run.errors)") {
        run.errors.contains("here: no valid key: it was revoked; create a new one with 'heatsweep keys make here'")
      }
      for process in processes {
        try eventually("the workers exit") { WorkerProcess.hasEnded(process) }
      }
      #expect(try sandbox.run("keys", "list").output == "")
      #expect(!run.errors.contains("tunnel"))
      #expect(try sandbox.run("keys", "make", "here").waitForExit() == 0)
      #expect(try run.waitForExit() == 0, "\(run.errors)")
      try LabStudy.expectMatchesReference(sandbox)
    }

    @Test(arguments: [SIGKILL, SIGTERM]) func `killed worker on a host is restarted`(signal: Int32) throws {
      let (sandbox, environment) = try sandbox(hosts: "  - here\n")
      let run = try sandbox.start(Self.arguments, environment: environment)
      try eventually("the worker trains: \(run.errors)") { sandbox.log("here-1").contains("starting ") }
      let process = try #require(sandbox.log("here-1").firstMatch(of: /process=(\d+)/).flatMap { pid_t($0.1) })
      kill(process, signal)
      #expect(try run.waitForExit() == 0, "\(run.errors)")
      #expect(run.errors.contains("here-1 ended with signal \(signal)"))
      try sandbox.expectMatchesReference()
    }

    @Test(arguments: [
      (["run", "tiny.yaml", "--hosts", "none.yaml"], "none.yaml: expected a host file, found no such file"),
      (
        ["run", "tiny.yaml", "--hosts", "tiny.yaml"],
        "tiny.yaml:1: name: unknown field"
      ),
      (
        ["run", "none.yaml", "--hosts", "hosts.yaml"], "none.yaml: expected a study file, found no such file"
      ),
    ])
    func `invalid file is a one-line error`(arguments: [String], line: String) throws {
      let (sandbox, environment) = try sandbox(hosts: "  - here\n")
      try expectSingleLineError(try sandbox.start(arguments, environment: environment), [line])
    }
  }
}
