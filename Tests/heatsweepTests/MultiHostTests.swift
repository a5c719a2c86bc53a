import Foundation
import TestKit
import Testing

extension EndToEndTests {
  /// Studies on three machines in separate network namespaces, with real SSH connections.
  @Suite(.enabled(if: NetworkLab.isSupported, "network namespaces with sshd cannot be made here"))
  struct MultiHostTests {
    @Test func `launch resumes after Ctrl-C, lost connections and network outages`() throws {
      let sandbox = try StudySandbox()
      let lab = try NetworkLab(machines: 3, in: sandbox)
      try lab.disableCompression()
      try sandbox.write(LabStudy.text, to: "lab.yaml")
      try sandbox.write(lab.hostFile(base: sandbox.root, tunnelled: [2]), to: "hosts.yaml")
      let arguments = ["run", "lab.yaml", "--hosts", "hosts.yaml", "--output", "output", "--keys", "keys"]

      // The first launch copies the program. Ctrl-C stops all remote processes.
      let first = try sandbox.start(arguments, environment: lab.environment)
      for name in ["lab1", "lab2", "lab3"] {
        try eventually("the program is copied to \(name): \(first.errors)") {
          first.errors.contains("\(name): copying")
        }
      }
      for number in 1...3 {
        try eventually("lab\(number) trains: \(first.errors)") { sandbox.log("lab\(number)-1").contains("starting ") }
      }
      try expectSecretsKept(sandbox, lab)
      first.signal(SIGINT)
      #expect(try first.waitForExit() == 130, "\(first.errors)")
      for machine in lab.machines {
        #expect(try lab.heatsweepProcesses(on: machine) == [])
      }

      // The second launch does not copy the program again. After a lost SSH connection, the worker continues.
      let second = try sandbox.start(arguments, environment: lab.environment)
      for number in 1...3 {
        try eventually("lab\(number) runs: \(second.errors)") {
          second.errors.contains("lab\(number): running 1 worker")
        }
      }
      #expect(!second.errors.contains("copying"))
      try sandbox.pausing(["lab1-1", "lab2-1", "lab3-1"]) {
        try #require(try killConnection(of: second, to: lab.machines[0]))
        try eventually("lab1 is connected again: \(second.errors)") {
          second.errors.count(of: "lab1: running 1 worker") == 2
        }
      }

      // During a network outage, the worker on lab3 continues training.
      try sandbox.pausing(["lab1-1", "lab2-1", "lab3-1"]) {
        try lab.cut(lab.machines[2], .both)
        try eventually("lab3 is disconnected: \(second.errors)") {
          second.errors.contains("lab3: the connection was lost")
        }
        #expect(try lab.heatsweepProcesses(on: lab.machines[2]).contains { $0.contains("heatsweep worker ") })
        try lab.heal(lab.machines[2])
      }
      #expect(try second.waitForExit() == 0, "\(second.errors)")
      try LabStudy.expectMatchesReference(sandbox)
      // Once per launch.
      #expect(sandbox.log("lab1-1").count(of: " started") == 2)
      for name in ["lab1: finished ", "lab2: finished ", "lab3: finished "] {
        #expect(second.errors.contains(name))
      }
      for machine in lab.machines {
        try eventually("no process is left on lab\(machine.number)") { try lab.heatsweepProcesses(on: machine).isEmpty }
      }
    }

    @Test func `changed host key is reported with the warning and the fix of ssh`() throws {
      let sandbox = try StudySandbox()
      let lab = try NetworkLab(machines: 1, in: sandbox)
      try sandbox.write(lab.hostFile(base: sandbox.root), to: "hosts.yaml")
      // Another key is known for the address.
      let key = try String(contentsOf: sandbox.root.appending(path: "network/user_key.pub"), encoding: .utf8)
      let words = key.split(separator: " ").prefix(2).joined(separator: " ")
      try sandbox.write("\(lab.machines[0].address) \(words)\n", to: "network/known_hosts")
      let run = try sandbox.start(FakeHosts.arguments, environment: lab.environment)
      try eventually("the host key is reported: \(run.errors)") {
        run.errors.contains("lab1: WARNING: REMOTE HOST IDENTIFICATION HAS CHANGED!")
      }
      for text in ["(man-in-the-middle attack)", "ssh-keygen -f ", "Host key verification failed."] {
        #expect(run.errors.contains(text), "\(run.errors)")
      }
      #expect(!run.errors.contains("accept its key"))
      #expect(try run.waitForExit() == 1, "\(run.errors)")
    }

    /// Outages affect outgoing, incoming, and all traffic of manually started workers.
    @Test func `workers reconnect after network outages`() throws {
      let sandbox = try StudySandbox()
      let lab = try NetworkLab(machines: 3, in: sandbox)
      try sandbox.write(LabStudy.text, to: "lab.yaml")
      let keys = try sandbox.run("keys", "make", "worker1", "worker2", "worker3", "--keys", "keys")
      let files = keys.output.split(separator: "\n").map(String.init)
      let coordinator = try sandbox.start([
        "coordinator", "lab.yaml", "--bind", "tcp://0.0.0.0:*", "--output", "output", "--keys", "keys",
      ])
      try eventually("the coordinator is listening: \(coordinator.errors)") {
        coordinator.errors.contains("listening on ")
      }
      let port = try #require(coordinator.errors.firstMatch(of: /listening on tcp:\/\/.*:(\d+)/)?.1)
      let workers = try zip(lab.machines, files).map { machine, file in
        try lab.start(
          [
            ProgramRun.program.path, "worker", "--connect", "tcp://\(machine.localAddress):\(port)", "--key", file,
            "--name", "worker\(machine.number)", "--directory",
            sandbox.root.appending(path: "worker\(machine.number)").path,
          ], on: machine, environment: ["HEATSWEEP_CACHE": sandbox.root.appending(path: "cache").path],
          log: sandbox.root.appending(path: "worker\(machine.number).log"))
      }
      defer {
        for worker in workers where worker.isRunning {
          worker.terminate()
        }
      }

      func log(_ number: Int) -> String {
        (try? String(contentsOf: sandbox.root.appending(path: "worker\(number).log"), encoding: .utf8)) ?? ""
      }

      for number in 1...3 {
        try eventually("worker\(number) trains: \(log(number))") { log(number).contains("starting ") }
      }
      for (machine, way) in zip(lab.machines, [NetworkLab.Cut.out, .in, .both]) {
        try lab.cut(machine, way)
      }
      // The coordinator receives nothing from the two workers that cannot send.
      for number in [1, 3] {
        try eventually("worker\(number) is silent") { try secondsSinceLastSeen("worker\(number)", sandbox) > 5 }
      }
      #expect(workers.allSatisfy { $0.isRunning })
      for machine in lab.machines {
        try lab.heal(machine)
      }
      #expect(try coordinator.waitForExit() == 0, "\(coordinator.errors)")
      try LabStudy.expectMatchesReference(sandbox)
      for worker in workers {
        try eventually("the workers exit") { !worker.isRunning }
      }
      for number in 1...3 {
        #expect(log(number).contains("finished trial"))
      }
    }

    private func status(_ sandbox: StudySandbox) throws -> String {
      try sandbox.run("status", "output", "--json").output
    }

    /// Infinite for a worker that the coordinator has declared lost.
    private func secondsSinceLastSeen(_ worker: String, _ sandbox: StudySandbox) throws -> Double {
      let object = try JSONSerialization.jsonObject(with: Data(status(sandbox).utf8)) as? [String: Any]
      let workers = object?["workers"] as? [[String: Any]] ?? []
      guard let entry = workers.first(where: { $0["name"] as? String == worker }) else { return .infinity }
      return try #require(entry["seconds_since_last_seen"] as? Double)
    }

    /// Checks that key files are private and that no command line contains a secret key.
    private func expectSecretsKept(_ sandbox: StudySandbox, _ lab: NetworkLab) throws {
      var found = 0
      for machine in lab.machines {
        let base = sandbox.root.appending(path: "lab\(machine.number)")
        let names = try FileManager.default.subpathsOfDirectory(atPath: base.path).filter { $0.hasSuffix(".key") }
        for name in names {
          let url = base.appending(path: name)

          func mode(_ url: URL) throws -> Int? {
            try FileManager.default.attributesOfItem(atPath: url.path)[.posixPermissions] as? Int
          }

          #expect(try mode(url) == 0o600)
          #expect(try mode(url.deletingLastPathComponent()) == 0o700)
          let secret = try #require(
            try String(contentsOf: url, encoding: .utf8).firstMatch(of: /secret-key[ :=]+"?(\S{40})/)?.1)
          for line in try lab.heatsweepProcesses(on: machine) {
            #expect(!line.contains(secret))
          }
          found += 1
        }
      }
      #expect(found == 3)
    }

    /// Kills the SSH process of a launch that is connected to a machine.
    private func killConnection(of run: ProgramRun, to machine: NetworkLab.Machine) throws -> Bool {
      let all = WorkerProcess.all(of: run)
      for process in all {
        let text = try? String(contentsOfFile: "/proc/\(process)/cmdline", encoding: .utf8)
        if text?.contains("\0\(machine.address)\0") == true { return kill(process, SIGKILL) == 0 }
      }
      return false
    }
  }
}

extension String {
  fileprivate func count(of text: String) -> Int {
    components(separatedBy: text).count - 1
  }
}

/// Messages of workers and host agents if the coordinator is unreachable.
@Suite struct UnreachableCoordinatorTests {
  /// A `heatsweep agent` with one worker, like `run --hosts` runs it on a host.
  private final class Agent {
    private let process = Process()
    private let input = Pipe()
    private let file: URL

    init(key: String, in directory: URL) throws {
      try FileManager.default.createDirectory(at: directory, withIntermediateDirectories: true)
      file = directory.appending(path: "reports")
      try Data().write(to: file)
      process.executableURL = ProgramRun.program
      process.arguments = ["agent"]
      process.currentDirectoryURL = directory
      process.environment = ProcessInfo.processInfo.environment.merging(["TMPDIR": directory.path]) { $1 }
      process.standardError = FileHandle.nullDevice
      process.standardInput = input
      process.standardOutput = try FileHandle(forWritingTo: file)
      try process.run()
      let worker: [String: Any] = ["number": 1, "name": "lab1-1", "logOffset": 0]
      let share: [String: Any] = [
        "study": "s", "resource": "cores", "capacity": 1, "unitsPerWorker": 1, "isRequired": false,
      ]
      let object: [String: Any] = [
        "studyDirectoryName": "s", "host": "lab1", "endpoint": "tcp://127.0.0.1:1", "key": key, "workers": [worker],
        "threads": 1, "device": "cpu", "python": "python3", "environment": [String: String](), "isIdleOnly": false,
        "nice": 0,
        "plans": [["count": 1, "device": "cpu", "share": share]],
      ]
      input.fileHandleForWriting.write(try JSONSerialization.data(withJSONObject: object) + Data("\n".utf8))
    }

    var reports: String { (try? String(contentsOf: file, encoding: .utf8)) ?? "" }

    var isRunning: Bool { process.isRunning }

    func stop() throws {
      input.fileHandleForWriting.write(Data("stop\n".utf8))
      try eventually("the agent exits; it reported: \(reports)") { !process.isRunning }
    }
  }

  @Test func `agent removes its files although the connection is lost during the stop`() throws {
    let sandbox = try StudySandbox()
    let files = sandbox.root.appending(path: "sweeps/s/lab1")
    try FileManager.default.createDirectory(at: files, withIntermediateDirectories: true)
    // The log does not fit into the pipe, so that the agent is still sending it when `head` exits.
    try Data(count: 1_000_000).write(to: files.appending(path: "lab1-1.log"))
    try sandbox.write(
      """
      {"studyDirectoryName": "s", "host": "lab1", "endpoint": "tcp://127.0.0.1:1", "key": "", "threads": 1, \
      "workers": [{"number": 1, "name": "lab1-1", "logOffset": 0}], "device": "cpu", "python": "python3", \
      "environment": {}, "isIdleOnly": false, "nice": 0, "plans": []}
      finish

      """, to: "input")
    let shell = try ProgramRun(
      ["-c", #""$0" agent <input | head -c 1000"#, ProgramRun.program.path], in: sandbox.root,
      program: URL(filePath: "/bin/sh"))
    #expect(try shell.waitForExit() == 0)
    #expect(!FileManager.default.fileExists(atPath: files.path), "\(shell.errors)")
  }

  @Test func `coordinator is reported as unreachable only if the network blocks a running worker`() throws {
    let sandbox = try StudySandbox()
    let path = try sandbox.run("keys", "make", "lab1").output.trimmingCharacters(in: .newlines)
    let isolated = try Agent(
      key: String(contentsOfFile: path, encoding: .utf8), in: sandbox.root.appending(path: "a"))
    let crashing = try Agent(key: "damaged", in: sandbox.root.appending(path: "b"))
    try eventually("it is reported: \(isolated.reports)") { isolated.reports.contains("unreachable") }
    try eventually("the agent of the crashing worker ends: \(crashing.reports)") { !crashing.isRunning }
    #expect(!crashing.reports.contains("unreachable"))
    try isolated.stop()
    #expect(isolated.reports.contains("stopped") && !crashing.reports.contains("\"stopped"))
  }

  @Test func `worker reports why it cannot connect, and retries`() throws {
    let sandbox = try StudySandbox()
    let key = try sandbox.run("keys", "make", "lab1").output.trimmingCharacters(in: .newlines)
    try FileManager.default.createDirectory(at: sandbox.output, withIntermediateDirectories: true)
    let runs = try [
      (
        "tcp://127.0.0.1:1",
        "cannot reach tcp://127.0.0.1:1: Connection refused; retrying. Check that the coordinator is running"
      ),
      ("output", "output: no coordinator is running yet"),
    ].map { (try sandbox.start(["worker", "--connect", $0, "--key", key, "--directory", "w"]), $1) }
    for (run, line) in runs {
      try eventually("the reason is reported: \(run.errors)") { run.errors.contains(line) }
      #expect(run.isRunning)
      run.signal(SIGTERM)
      #expect(try run.waitForExit() == 0)
    }
  }
}
