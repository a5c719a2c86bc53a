import Cluster
import Files
import Foundation
import Processes
import TestKit
import Testing

extension EndToEndTests {
  /// Hosts with unprivileged accounts, behind a real sshd.
  @Suite(.enabled(if: NetworkLab.isSupported, "network namespaces with sshd cannot be made here"))
  struct LabAccountTests {
    private static let shells = ["bash", "dash", "fish", "tcsh", "zsh"]
    private static let launch = ["run", "small.yaml", "--hosts", "hosts.yaml", "--output", "output"]

    private let sandbox: StudySandbox
    private let lab: NetworkLab

    init() throws {
      sandbox = try StudySandbox()
      lab = try NetworkLab(machines: 1, in: sandbox)
      try FakeHosts.programCopy.get()
    }

    private var studyLog: String { sandbox.text("output/logs/study.log") }

    /// Writes a host file with a host per account, which has the account's name.
    /// - Parameter accounts: names, which other fields may follow.
    private func writeHosts(_ accounts: [String]) throws {
      let hosts = accounts.map { "{host: \(lab.machines[0].address), name: \($0.prefix { $0 != "," }), user: \($0)}" }
      try sandbox.write(
        """
        identity: network/user_key
        directory: \(FakeHosts.directory.path)
        workers: 1
        device: cpu
        hosts: [\(hosts.joined(separator: ", "))]
        """, to: "hosts.yaml")
    }

    private func install(_ script: String, as path: String) throws {
      let file = sandbox.root.appending(path: path)
      try file.deletingLastPathComponent().makeDirectory()
      try sandbox.write(script, to: path)
      try #require(chmod(file.path, 0o755) == 0)
    }

    private func workerProcess(_ name: String) throws -> pid_t {
      try eventually("\(name) trains: \(studyLog)") { sandbox.log(name).contains("starting ") }
      return try #require(sandbox.log(name).matches(of: /process=(\d+)/).last.flatMap { pid_t($0.1) })
    }

    @Test(.enabled(if: shells.allSatisfy { access("/usr/bin/\($0)", X_OK) == 0 }, "needs fish, tcsh and zsh"))
    func `accounts work with any shell, whatever their startup files print`() throws {
      try lab.disableCompression()
      let noise = "printf 'Loading modules... '; sh -c 'printf \"no such module\" >&2'; cd /\n"
      // dash has no startup file for commands.
      let startupFiles = [
        "bash/.bashrc": "export LD_LIBRARY_PATH=/opt/bash", "zsh/.zshenv": "export LD_LIBRARY_PATH=/opt/zsh",
        "fish/.config/fish/config.fish": "set -x LD_LIBRARY_PATH /opt/fish",
        "tcsh/.cshrc": "setenv LD_LIBRARY_PATH /opt/tcsh",
      ]
      for (path, text) in startupFiles {
        try install("\(text)\n\(noise)", as: "network/home/\(path)")
      }
      // One of the accounts gets a copy of the program, below its home directory.
      try writeHosts(Self.shells.map { $0 == "tcsh" ? "tcsh, directory: my programs" : $0 })
      try sandbox.write(SmallStudy.text(arms: [SmallStudy.endlessArm], trials: 5), to: "small.yaml")
      let run = try sandbox.start(Self.launch, environment: lab.environment)
      for shell in Self.shells {
        let worker = try workerProcess("\(shell)-1")
        // Paused, since five workers would slow each other down.
        kill(worker, SIGSTOP)
        let hasPath = ProcessList.all(whose: "environ", contains: "/lib:/opt/\(shell)\0").contains(worker)
        #expect(hasPath == (shell != "dash"), "\(shell)")
      }
      #expect(!run.errors.contains("retrying"), "\(run.errors)")
      #expect(access(sandbox.root.appending(path: "network/home/tcsh/my programs/programs").path, F_OK) == 0)

      // What the account has printed is not taken for the reason of a failure.
      try killProcesses(containing: "\0zsh\0--\0\(lab.machines[0].address)\0")
      try eventually("the lost connection is reported: \(run.errors)") { run.errors.contains("retrying") }
      #expect(!run.errors.contains("module"), "\(run.errors)")
    }

    @Test func `environment of the account reaches Python and the libraries of PyTorch`() throws {
      // A PyTorch without functions, which can be loaded only with a library of a module.
      let module = sandbox.root.appending(path: "module").path
      try install(
        """
        #!/bin/sh
        echo "activated an environment"
        test "$LD_LIBRARY_PATH" = \(module) || { echo "ImportError: $LD_LIBRARY_PATH" >&2; exit 1; }
        echo '{"version": "2.13", "libraryDirectory": "\(module)/torch", "supportsGPUs": false, "gpus": [], \
        "preloadedLibraries": []}'
        """, as: "module/python3")
      let compilation = try PipedProcess([
        "/bin/sh", "-ec",
        """
        cd "$0" && mkdir torch
        echo 'int cuda;' | cc -shared -fPIC -x c - -o libmodule.so
        echo 'extern int cuda; int *torch = &cuda;' | cc -shared -fPIC -x c - -L. -lmodule -o torch/libtorch.so
        """, module,
      ])
      try #require(compilation.wait() == .exited(0), "\(compilation.errorText)")
      try install("export PATH=\(module):$PATH LD_LIBRARY_PATH=\(module)\n", as: "network/home/bash/.bashrc")
      try writeHosts(["bash, device: torch-cpu"])
      try sandbox.write(SmallStudy.text(), to: "small.yaml")
      let run = try sandbox.start(Self.launch, environment: lab.environment)
      try eventually("the worker has tried PyTorch: \(run.errors)") { run.errors.contains("bash-1 ended") }
      #expect(run.errors.contains("libtorch.so: the function torch_call_dispatcher is missing"), "\(run.errors)")
    }

    @Test func `status says that the coordinator died, and stop ends its workers`() throws {
      try writeHosts(["bash"])
      try sandbox.write(SmallStudy.text(arms: [SmallStudy.endlessArm], trials: 1), to: "small.yaml")
      let study = try DetachedStudy(Self.launch, in: sandbox, environment: lab.environment)
      let worker = try workerProcess("bash-1")
      kill(study.process, SIGKILL)
      try study.waitForExit()
      let status = try sandbox.succeed(["status", "output"]).output
      #expect(status.hasPrefix("small: died, 0/1 trials finished\n"), "\(status)")
      for text in ["the coordinator died", "heatsweep run output\n", "'heatsweep stop' ends"] {
        #expect(status.contains(text), "\(status)")
      }
      #expect(try sandbox.succeed(["list"]).output.contains(/\nsmall +died +0\/1\s/))
      #expect(!WorkerProcess.hasEnded(worker))

      // Without the lab's environment, ssh does not know the host.
      let refused = try sandbox.run("stop", "output")
      #expect(try refused.waitForExit() == 1)
      #expect(refused.errors.contains("cannot stop the workers of bash: Host key"), "\(refused.errors)")
      let stop = try sandbox.start(["stop", "output"], environment: lab.environment)
      #expect(try stop.waitForExit() == 0, "\(stop.errors)")
      #expect(stop.output.hasPrefix("small: stopped, 0/1 trials finished"))
      #expect(WorkerProcess.hasEnded(worker))
      try expectSingleLineError(try sandbox.run("stop", "output"), ["the study is not running (stopped)"])
    }

    @Test func `trial of a worker that is known to be dead starts at once`() throws {
      try writeHosts(["bash"])
      try sandbox.write(SmallStudy.text(arms: [SmallStudy.endlessArm], trials: 1), to: "small.yaml")

      func trialLog() -> String {
        sandbox.text("output/logs/trials/size-endless-00.log")
      }

      func killAgentAndWorker(attempt: Int) throws {
        try eventually("it starts: \(trialLog())") { trialLog().contains("attempt \(attempt): epoch") }
        // As `pkill` on the host would, but the agent first, so that it cannot report the worker's end.
        let worker = try workerProcess("bash-1")
        let account = ProcessList.all(whose: "environ", contains: "HOME=\(sandbox.root.path)/network/home/bash\0")
        for process in account.filter({ $0 != worker }) + [worker] {
          kill(process, SIGKILL)
        }
      }

      let first = try DetachedStudy(Self.launch, in: sandbox, environment: lab.environment)
      try killAgentAndWorker(attempt: 1)
      try eventually("it starts again: \(trialLog())") { trialLog().contains("attempt 2: epoch") }
      #expect(trialLog().contains("attempt 1: lost bash-1: its process has ended"), "\(trialLog())")

      kill(first.process, SIGKILL)
      try killAgentAndWorker(attempt: 2)
      let second = try DetachedStudy(Self.launch, in: sandbox, environment: lab.environment)
      defer { withExtendedLifetime(second) {} }
      try eventually("it starts a third time: \(trialLog())") { trialLog().contains("attempt 3: started") }
      #expect(trialLog().contains("attempt 2: requeued: bash-1 has ended"), "\(trialLog())")
    }

    @Test func `status lists the workers after the address of the coordinator has changed`() throws {
      try writeHosts(["bash"])
      try sandbox.write(SmallStudy.text(arms: [SmallStudy.endlessArm], trials: 1), to: "small.yaml")
      let study = try DetachedStudy(Self.launch, in: sandbox, environment: lab.environment)
      defer { withExtendedLifetime(study) {} }
      let first = try workerProcess("bash-1")
      try lab.changeLocalAddress(for: lab.machines[0])
      // ssh would notice it after 15 seconds.
      try killProcesses(containing: "\0\(lab.machines[0].address)\0")
      try eventually("the old process is given up: \(studyLog)") { studyLog.contains("lost bash-1") }
      try eventually("the new one is listed: \(studyLog)") {
        let workers = try StudyStatus(directory: sandbox.output) { _ in nil }.workers
        return workers.count == 1 && workers[0].pid != Int(first) && workers[0].trial == "size-endless-00"
      }
    }
  }
}
