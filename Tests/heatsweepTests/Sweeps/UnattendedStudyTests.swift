import Cluster
import Files
import Foundation
import TestKit
import Testing

extension EndToEndTests {
  /// Studies that outlive their terminal, and are controlled from other ones.
  @Suite struct UnattendedStudyTests {
    private static let endless = SmallStudy.text(arms: ["{name: a}", SmallStudy.endlessArm], trials: 1)

    private func status(_ sandbox: StudySandbox, of directory: String = "output") throws -> StudyStatus {
      try StudyStatus(directory: sandbox.root.appending(path: directory)) { _ in nil }
    }

    @Test func `study continues after a hangup, and ends with a report when its endless trial is cancelled`() throws {
      let sandbox = try StudySandbox(study: Self.endless)
      let run = try sandbox.start(SmallStudy.run)
      try sandbox.waitForTraining(of: "size-endless-00")
      run.signal(SIGHUP)
      try expectSingleLineError(try sandbox.run("cancel", "output", "size-a-00"), ["'size-a-00' has already finished"])
      #expect(try sandbox.succeed(["cancel", "output", "size-endless-00"]).output == "size-endless-00: cancelled\n")
      #expect(try run.waitForExit() == 3, "\(run.errors)")
      #expect(try sandbox.column("state") == ["size-a-00": "done", "size-endless-00": "cancelled"])
      #expect(sandbox.text("output/report.html").contains("(cancelled by the user): size-endless-00."))
      let log = try sandbox.succeed(["logs", "output", "size-endless-00", "--follow"]).output
      for text in ["attempt 1: started on worker-1 (host ", "attempt 1: epoch ", "cancelled by the user\n"] {
        #expect(log.contains(text), "\(log)")
      }
      #expect(try sandbox.runIncomplete().errors.contains("2 already finished"))
    }

    @Test func `detached study is listed, stopped and resumed from other terminals`() throws {
      let sandbox = try StudySandbox(study: Self.endless)
      let onFinish = ["--on-finish", #"cat >> verdict; echo "$HEATSWEEP_OUTCOME $HEATSWEEP_STUDY" >> verdict"#]
      let first = try DetachedStudy(SmallStudy.run + onFinish, in: sandbox)
      #expect(getsid(first.process) == first.process)
      try sandbox.waitForTraining(of: "size-endless-00")
      #expect(try sandbox.succeed(["list"]).output.contains(/\nsmall +running +1\/2 .*\/output\n/))
      // The finished trial took a second, and says nothing about the other one.
      try eventually("the estimate follows the progress") { try status(sandbox).secondsLeft ?? 0 > 100 }
      #expect(try sandbox.succeed(["stop", "output"]).output.hasPrefix("small: stopped, 1/2 trials finished"))
      try first.waitForExit()
      #expect(!sandbox.checkpoints("size-endless-00").isEmpty)
      #expect(sandbox.text("verdict") == "")
      try expectSingleLineError(try sandbox.run("stop", "output"), ["output: the study is not running"])

      try sandbox.succeed(["cancel", "output", "--arm", "endless"])
      try DetachedStudy(["run", "output"], in: sandbox).waitForExit()
      let lines = sandbox.text("verdict").split(separator: "\n")
      #expect(lines.dropFirst() == ["incomplete: 1/2 trials finished, 1 cancelled", "incomplete small"])
      #expect(try sandbox.succeed(["logs", "output"]).output.contains("incomplete: \(lines.first ?? "?")\n"))
      #expect(!sandbox.text("output/report.html").contains("lost attempts"))
      #expect(try sandbox.succeed(["list", "--json"]).output.contains(#""cancelled" : 1"#))
    }

    @Test func `command runs once if a detached coordinator is killed, and the report counts over all runs`() throws {
      let sandbox = try StudySandbox(study: Self.endless)
      let hook = #"echo "$HEATSWEEP_OUTCOME, $HEATSWEEP_TRIALS" >> outcomes"#
      let first = try DetachedStudy(SmallStudy.run + ["--on-finish", hook], in: sandbox)
      try sandbox.waitForTraining(of: "size-endless-00")
      try eventually("the worker is listed") { try !status(sandbox).workers.isEmpty }
      let worker = try #require(try status(sandbox).workers.first)
      kill(pid_t(worker.pid), SIGKILL)
      try eventually("the worker is lost") { try status(sandbox).incidents.workersLost == 1 }
      kill(-first.process, SIGKILL)
      try eventually("the command runs") { sandbox.text("outcomes") != "" }
      #expect(try sandbox.succeed(["logs", "output"]).output.contains("died: the coordinator was killed"))

      try sandbox.succeed(["cancel", "output", "--arm", "endless"])
      try DetachedStudy(["run", "output"], in: sandbox).waitForExit()
      let outcomes = sandbox.text("outcomes").split(separator: "\n")
      #expect(outcomes == ["died, 1/2 trials finished", "incomplete, 1/2 trials finished, 1 cancelled"])
      let cells = sandbox.text("output/report.html").replacing(/(<[^>]*>|\s)+/, with: " ")
      #expect(cells.contains("host trials lost attempts \(worker.host) 1 1 "))
    }

    @Test func `errors before the start reach the terminal despite --detach`() throws {
      let sandbox = try StudySandbox(study: SmallStudy.text("max_time: 2 h"))
      try expectSingleLineError(
        try sandbox.start(SmallStudy.run + ["--detach"]), ["small.yaml:7: max_time: ", "`{trial: 2 h}`"])
    }

    @Test func `command gets the error of a study that fails`() throws {
      let sandbox = try StudySandbox(study: SmallStudy.text(arms: [SmallStudy.endlessArm], trials: 1))
      // The command may run the study again, so the directory must not be locked.
      let lock = "import fcntl; fcntl.lockf(open('moved/study.lock', 'a'), fcntl.LOCK_EX | fcntl.LOCK_NB)"
      let hook = "python3 -c \"\(lock)\" && { echo $HEATSWEEP_OUTCOME; cat; } > verdict"
      let run = try sandbox.start(SmallStudy.run + ["--on-finish", hook])
      try sandbox.waitForTraining(of: "size-endless-00")
      try FileManager.default.moveItem(at: sandbox.output, to: sandbox.root.appending(path: "moved"))
      #expect(try run.waitForExit() == 1)
      #expect(sandbox.text("verdict").contains(/^failed\n.*the output directory was moved/))
      #expect(
        try sandbox.succeed(["status", "moved"]).output.contains(/^small: failed, 0\/1 .*\n.*\nerror: .* was moved/))
    }

    @Test func `command runs in the process group of heatsweep, so that it can use the terminal`() throws {
      let sandbox = try StudySandbox(study: SmallStudy.text(arms: [SmallStudy.endlessArm], trials: 1))
      let run = try sandbox.start(SmallStudy.run + ["--on-finish", "cut -d ' ' -f 5 /proc/self/stat > group"])
      try sandbox.waitForTraining(of: "size-endless-00")
      let group = getpgid(run.identifier)
      try FileManager.default.moveItem(at: sandbox.output, to: sandbox.root.appending(path: "moved"))
      #expect(try run.waitForExit() == 1)
      #expect(sandbox.text("group") == "\(group)\n")
    }

    @Test func `study stops after its running trial`() throws {
      let sandbox = try StudySandbox(study: SmallStudy.text(arms: [SmallStudy.endlessArm, "{name: a}"], trials: 1))
      let run = try sandbox.start(SmallStudy.run)
      try sandbox.waitForTraining(of: "size-endless-00")
      try sandbox.succeed(["stop", "output", "--after-running"])
      #expect(try status(sandbox).trials.running == 1)
      try sandbox.succeed(["cancel", "output", "size-endless-00"])
      #expect(try run.waitForExit() == 130, "\(run.errors)")
      #expect(try status(sandbox).trials.pending == 1)
    }

    @Test(.enabled(if: geteuid() == 0, "only root can give files to other users"))
    func `only the owner of the directory controls a study`() throws {
      let sandbox = try StudySandbox(study: SmallStudy.text(arms: [SmallStudy.endlessArm], trials: 2))
      let run = try sandbox.start(SmallStudy.run)
      try sandbox.waitForTraining(of: "size-endless-00")
      let otherUser: uid_t = 65_534
      // A valid request to stop, but in the file of another user.
      try sandbox.write(#"{"process": \#(run.identifier), "request": {"stop": {}}}"#, to: "request")
      try #require(chown(sandbox.root.appending(path: "request").path, otherUser, 0) == 0)
      try FileManager.default.moveItem(at: sandbox.root.appending(path: "request"), to: sandbox.file(".request-0"))
      try sandbox.succeed(["cancel", "output", "size-endless-00"])
      try sandbox.waitForTraining(of: "size-endless-01")

      try #require(chown(sandbox.output.path, otherUser, 0) == 0)
      // The request is now one of the owner.
      #expect(try run.waitForExit() == 130)
      for command in [["stop", "output"], ["cancel", "output", "size-endless-01"]] {
        try expectSingleLineError(try sandbox.start(command), ["only its owner can control the study"])
      }
    }

    @Test func `trial over its time limit is named, and runs again only if the limit changes`() throws {
      let arms = [SmallStudy.endlessArm]
      let sandbox = try StudySandbox(study: SmallStudy.text(arms: arms, trials: 1, "max_time: {trial: 1 s}"))
      let run = try sandbox.runIncomplete("--on-finish", "echo ended >> endings")
      #expect(
        run.errors.contains("1 trial without a result (exceeded the `max_time` of a trial, 1 s): size-endless-00"))
      try sandbox.runIncomplete()
      #expect(try sandbox.column("attempts") == ["size-endless-00": "1"])
      #expect(sandbox.text("endings") == "ended\n")
      try sandbox.write(SmallStudy.text(arms: arms, trials: 1, "max_time: {trial: 2 s}"), to: "small.yaml")
      try sandbox.runIncomplete()
      #expect(try sandbox.column("attempts") == ["size-endless-00": "2"])
      #expect(sandbox.text("endings") == "ended\nended\n")
    }

    @Test func `study ends with a report at its time limit, and the next run continues it`() throws {
      let sandbox = try StudySandbox(study: SmallStudy.text(arms: [SmallStudy.endlessArm], "max_time: {study: 1 s}"))
      for attempts in ["1", "2"] {
        try sandbox.runIncomplete("--on-finish", "echo \(attempts) > ending")
        #expect(sandbox.text("ending") == "\(attempts)\n")
        #expect(try sandbox.column("attempts") == ["size-endless-00": attempts, "size-endless-01": "0"])
      }
      #expect(sandbox.text("output/report.html").contains("of the study, 1 s): size-endless-00, size-endless-01."))
    }

    @Test func `study that its time limit has cut short is incomplete everywhere`() throws {
      let arms = ["{name: a}", SmallStudy.endlessArm]
      let sandbox = try StudySandbox(study: SmallStudy.text(arms: arms, trials: 1))
      try sandbox.write(SmallStudy.text(arms: [arms[0]], trials: 1), to: "first.yaml")
      try sandbox.succeed(["run", "first.yaml"] + SmallStudy.run.dropFirst(2))
      try sandbox.write(SmallStudy.text(arms: arms, trials: 1, "max_time: {study: 1 s}"), to: "small.yaml")
      let run = try sandbox.runIncomplete("--on-finish", #"echo "$HEATSWEEP_OUTCOME: $HEATSWEEP_TRIALS" > outcome"#)
      let line = "incomplete: 1/2 trials finished, 1 cancelled\n"
      #expect(run.messages.hasSuffix(line), "\(run.errors)")
      #expect(sandbox.text("outcome") == line)
      let status = try sandbox.succeed(["status", "output"]).output
      #expect(status.hasPrefix("small: incomplete, 1/2 trials finished, 1 cancelled\n"), "\(status)")
      #expect(try sandbox.succeed(["list"]).output.contains(/\nsmall +incomplete +1\/2, 1 cancelled\s/))
    }

    @Test func `list shows the other studies while one cannot be read`() throws {
      let sandbox = try StudySandbox(study: SmallStudy.text(arms: ["{name: a}"], trials: 1))
      try sandbox.succeed(SmallStudy.run.map { $0 == "output" ? "good" : $0 })
      for name in ["hanging", "damaged", "removed"] {
        let directory = sandbox.root.appending(path: name)
        try sandbox.write(directory.path, to: "state/heatsweep/studies/\(ProcessInfo.processInfo.hostName)/\(name)")
        if name != "removed" { try directory.makeDirectory() }
      }
      let lease = try blockOpening(of: sandbox.root.appending(path: "hanging/study.sqlite"))
      defer { close(lease) }
      try sandbox.write("nonsense", to: "damaged/study.sqlite")
      let list = try sandbox.succeed(["list"])
      #expect(list.output.wholeMatch(of: /study .*\nsmall +complete +1\/1 .*\/good\n/) != nil, "\(list.output)")
      #expect(list.errorLines.count == 2 && list.errors.contains("damaged/study.sqlite: is damaged"), "\(list.errors)")
      #expect(list.errors.contains("/hanging: its file system does not respond\n"))
    }

    /// Creates a file with a lease. Opening it waits for 45 seconds, like a file system whose server is gone.
    private func blockOpening(of file: URL) throws -> Int32 {
      let setSignal: Int32 = 10  // F_SETSIG
      let setLease: Int32 = 1024  // F_SETLEASE
      let descriptor = open(file.path, O_RDWR | O_CREAT | O_CLOEXEC, 0o644)
      // The holder of the lease is notified, by default with a signal that would end it.
      try #require(fcntl(descriptor, setSignal, SIGURG) == 0 && fcntl(descriptor, setLease, F_WRLCK) == 0)
      // Unless a writer has asked for the file, the kernel wakes a waiting reader at each tick, so that it looks busy.
      try #require(open(file.path, O_WRONLY | O_NONBLOCK) == -1)
      return descriptor
    }

    @Test func `list names a study whose probe is killed`() throws {
      let sandbox = try StudySandbox()
      let directory = sandbox.root.appending(path: "hanging")
      let registry = "state/heatsweep/studies/\(ProcessInfo.processInfo.hostName)"
      try sandbox.root.appending(path: registry).makeDirectory()
      try sandbox.write(directory.path, to: "\(registry)/hanging")
      try directory.makeDirectory()
      let lease = try blockOpening(of: directory.appending(path: "study.sqlite"))
      defer { close(lease) }
      let list = try sandbox.start(["list"])
      try eventually("the probe is killed") {
        for name in try FileManager.default.contentsOfDirectory(atPath: "/proc") {
          let command = try? FileHandle(forReadingAtPath: "/proc/\(name)/cmdline")?.readToEnd()
          let isProbe = command?.range(of: Data("probe\0\(directory.path)".utf8)) != nil
          if isProbe, let process = pid_t(name) { return kill(process, SIGKILL) == 0 }
        }
        return false
      }
      #expect(try list.waitForExit() == 0)
      #expect(list.errors.contains("/hanging: reading its status ended with signal 9"), "\(list.errors)")
    }

    @Test func `second study on a machine waits for the cores of the first, and says so`() throws {
      let sandbox = try StudySandbox(study: SmallStudy.text(arms: [SmallStudy.endlessArm], trials: 1))
      try sandbox.write(SmallStudy.text(arms: ["{name: a}"], trials: 1), to: "second.yaml")
      // One worker takes all cores.
      let options = ["--threads", "\(ProcessInfo.processInfo.activeProcessorCount)", "--device", "cpu"]
      _ = try sandbox.start(["run", "small.yaml", "--output", "first"] + options)
      try sandbox.waitForTraining(of: "size-endless-00", in: "first")
      let second = try sandbox.start(["run", "second.yaml", "--output", "output"] + options)
      let message = "the study in \(sandbox.root.path)/first is using its cores; waiting to start 1 worker"
      try eventually("the second study waits: \(second.errors)") { second.errors.contains(message) }
      try eventually("its status says so") { try sandbox.run("status", "output").output.contains(message) }
      #expect(!sandbox.exists("logs/worker-1.log"))
      try sandbox.succeed(["stop", "first"])
      #expect(try second.waitForExit() == 0, "\(second.errors)")
    }

    @Test func `launched workers wait for the cores of a host`() throws {
      let threads = ProcessInfo.processInfo.activeProcessorCount
      let (sandbox, environment) = try FakeHosts.sandbox(hosts: "")
      let hosts = "{directory: \(FakeHosts.directory.path), threads: \(threads), device: cpu, hosts: [here]}"
      try sandbox.write(hosts, to: "hosts.yaml")
      try sandbox.write(SmallStudy.text(arms: [SmallStudy.endlessArm], trials: 1), to: "small.yaml")
      try sandbox.write(SmallStudy.text(arms: ["{name: a}"], trials: 1), to: "tiny.yaml")
      _ = try sandbox.start([
        "run", "small.yaml", "--output", "first", "--threads", "\(threads)", "--device", "cpu",
      ])
      try sandbox.waitForTraining(of: "size-endless-00", in: "first")
      let second = try sandbox.start(FakeHosts.arguments, environment: environment)
      try eventually("the host waits: \(second.errors)") {
        second.errors.contains("here: waiting, since the study in \(sandbox.root.path)/first is using its cores")
      }
      try sandbox.succeed(["stop", "first"])
      #expect(try second.waitForExit() == 0, "\(second.errors)")
      #expect(try sandbox.succeed(["logs", "output", "size-a-00"]).output.contains("started on here-1"))
    }

    @Test func `worker waits for an output directory that does not exist yet`() throws {
      let sandbox = try StudySandbox(study: SmallStudy.text(arms: ["{name: a}"], trials: 1))
      let worker = try sandbox.start(["worker", "--connect", "output", "--device", "cpu", "--name", "early"])
      try eventually("the worker waits: \(worker.errors)") { worker.errors.contains("no coordinator is running yet") }
      try sandbox.succeed(["coordinator", "small.yaml", "--bind", "ipc://socket", "--output", "output"])
      #expect(try worker.waitForExit() == 0, "\(worker.errors)")
      #expect(try sandbox.column("worker") == ["size-a-00": "early"])
    }

    @Test func `study that another build resumes says so, and its results name their builds`() throws {
      let sandbox = try StudySandbox(study: SmallStudy.text(arms: ["{name: a}"]))
      try sandbox.succeed(SmallStudy.run + ["--trials", "1"])
      // The linker's note with the build ID has the type 3 and the owner GNU. It does not affect the function.
      var bytes = try Data(contentsOf: ProgramRun.program)
      let note = try #require(bytes.firstRange(of: Data("\u{3}\0\0\0GNU\0".utf8)))
      bytes[note.upperBound] ^= 1
      let copy = sandbox.root.appending(path: "heatsweep")
      try bytes.write(to: copy)
      try FileManager.default.setAttributes([.posixPermissions: 0o755], ofItemAtPath: copy.path)
      let other = try ProgramRun(SmallStudy.run, in: sandbox.root, program: copy)
      #expect(try other.waitForExit() == 0, "\(other.errors)")
      let builds = try sandbox.column("worker_build")
      let first = try #require(builds["size-a-00"])
      #expect(try sandbox.run("--version").output.hasSuffix("build \(first)\n"))
      #expect(builds["size-a-01"]?.count == 12 && builds["size-a-01"] != first)
      #expect(other.errors.contains("note: another build of heatsweep (\(first)) has trained 1 trial;"))
    }

    @Test func `keys and weights are below HOME`() throws {
      let sandbox = try StudySandbox()
      let home = sandbox.root.appending(path: "home").path
      // Relative values count as unset.
      let environment = ["HOME": home, "XDG_CONFIG_HOME": "", "XDG_DATA_HOME": "", "HF_ENDPOINT": "file:///missing"]
      let keys = try sandbox.start(["keys", "make", "lab1"], environment: environment)
      #expect(try keys.waitForExit() == 0)
      #expect(keys.output == "\(home)/.config/heatsweep/keys/workers/lab1.key\n")
      let weights = URL(filePath: "\(home)/.local/share/heatsweep/weights/timm/tiny.test")
      try FileManager.default.createDirectory(at: weights, withIntermediateDirectories: true)
      try Data("not weights".utf8).write(to: weights.appending(path: "model.safetensors"))
      try Data("{}".utf8).write(to: weights.appending(path: "config.json"))
      try sandbox.write(SmallStudy.text("weights: timm/tiny.test"), to: "small.yaml")
      try expectSingleLineError(try sandbox.start(["check", "small.yaml"], environment: environment), [weights.path])
    }
  }
}

extension StudySandbox {
  /// Runs `small.yaml`, and requires the exit code of a study with cancelled trials.
  @discardableResult fileprivate func runIncomplete(_ options: String...) throws -> ProgramRun {
    let run = try start(SmallStudy.run + options)
    try #require(try run.waitForExit() == 3, "\(run.errors)")
    return run
  }
}
