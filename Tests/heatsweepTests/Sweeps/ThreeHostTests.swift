import Foundation
import Networks
import TestKit
import Testing

extension EndToEndTests {
  /// Sweeps over three machines in separate network namespaces, with real SSH connections.
  @Suite(.enabled(if: NetworkLab.isSupported, "network namespaces with sshd cannot be made here"))
  struct ThreeHostTests {
    private static let launch = [
      "run", "small.yaml", "--hosts", "hosts.yaml", "--output", "output", "--keys", "keys",
    ]
    private static let workers = ["lab1-1", "lab2-1", "lab3-1"]

    private let sandbox: StudySandbox
    private let lab: NetworkLab

    /// The hosts share the copy of the program, but not their caches.
    init() throws {
      sandbox = try StudySandbox()
      lab = try NetworkLab(machines: 3, in: sandbox)
      let root = sandbox.root.path
      let hosts = lab.machines.map { machine in
        """
          - {name: lab\(machine.number), host: \(machine.address),
             environment: {HEATSWEEP_CACHE: \(root)/cache\(machine.number)}}
        """
      }
      try sandbox.write(
        """
        user: root
        identity: \(root)/network/user_key
        directory: \(FakeHosts.directory.path)
        workers: 1
        device: cpu
        hosts:
        \(hosts.joined(separator: "\n"))
        """, to: "hosts.yaml")
      try FakeHosts.programCopy.get()
    }

    private var studyLog: String { sandbox.text("output/logs/study.log") }

    @Test func `detached study gives the undisturbed results after faults and a cancellation`() throws {
      let arms = ["{name: a, epochs: 20}", "{name: b, epochs: 20, optimizer: sgd}"]
      try sandbox.write(SmallStudy.text(arms: arms, trials: 3), to: "small.yaml")
      try sandbox.succeed(["run", "small.yaml", "--workers", "2", "--device", "cpu", "--output", "undisturbed"])

      let first = try DetachedStudy(Self.launch, in: sandbox, environment: lab.environment)
      for worker in Self.workers {
        try eventually("\(worker) trains: \(studyLog)") { sandbox.log(worker).contains("starting ") }
      }
      try sandbox.pausing(Self.workers) {
        kill(first.process, SIGHUP)
        try killProcesses(containing: "\0\(lab.machines[0].address)\0")
        try eventually("lab1 is connected again: \(studyLog)") {
          studyLog.matches(of: /lab1: running 1 worker/).count == 2
        }
        try lab.cut(lab.machines[2], .both)
        #expect(try sandbox.succeed(["cancel", "output", "size-b-02"]).output == "size-b-02: cancelled\n")
        kill(first.process, SIGKILL)
        try first.waitForExit()
      }
      try DetachedStudy(Self.launch, in: sandbox, environment: lab.environment).waitForExit()
      #expect(studyLog.contains("5/6 trials finished, 1 cancelled"), "\(studyLog)")
      let results = try sandbox.reproducibleResults(in: "output")
      #expect(try results.dropLast() == sandbox.reproducibleResults(in: "undisturbed").dropLast())
      #expect(results.last?.contains("cancelled") == true)
    }

    @Test func `external test gives the results of one machine although a host dies`() throws {
      let scans = GeneratedScans(hasViews: true, contrast: 12)
      try scans.write(0..<30, to: sandbox.root.appending(path: "scans"))
      try scans.write(100..<300, to: sandbox.root.appending(path: "new"))
      try sandbox.runStudy(
        data: "table: scans/images.csv, split: {folds: 3}", arms: "{name: a}, {name: b, mitigation: recommended}",
        settings: "weights: start.safetensors\ntrainable_layers: head\noptimizer: adamw\nepochs: 1\ntrials_per_arm: 3")
      try FileManager.default.copyItem(at: sandbox.output, to: sandbox.root.appending(path: "alone"))
      try sandbox.succeed("test", "alone", "new/images.csv")

      let run = try sandbox.start(
        ["test", "output", "new/images.csv", "--hosts", "hosts.yaml"], environment: lab.environment)
      // Each worker is paused within a chunk, so that none can finish the test before the others have begun.
      var paused: [String: pid_t] = [:]
      try eventually("all hosts have a chunk: \(run.errors)") {
        let logs = chunkLogs().joined()
        for name in Self.workers where paused[name] == nil && logs.contains("started on \(name)") {
          let ours = Set(ProcessList.all(whose: "environ", contains: "HEATSWEEP_CACHE=\(sandbox.root.path)/"))
          let process = try #require(
            ProcessList.all(whose: "cmdline", contains: "\0\(name)\0").first(where: ours.contains))
          kill(process, SIGSTOP)
          paused[name] = process
        }
        return paused.count == Self.workers.count
      }
      try lab.cut(lab.machines[1], .both)
      for (name, process) in paused {
        kill(process, name == "lab2-1" ? SIGKILL : SIGCONT)
      }
      #expect(try run.waitForExit() == 0, "\(run.errors)")
      let counts = run.errors.matches(of: /lab\d: finished (\d+) trial/).compactMap { Int($0.1) }
      #expect(counts.count == 3 && counts[0] > 0 && counts[2] > 0 && counts.reduce(0, +) == 25, "\(run.errors)")
      for name in ["external.json", "results.csv", "images.csv"] {
        let isEqual = sandbox.text("output/\(name)") == sandbox.text("alone/\(name)")
        #expect(isEqual && sandbox.exists(name), "\(name)")
      }
      #expect(run.errors.contains("warning: images of the study may be left on lab2: "), "\(run.errors)")
      try lab.heal(lab.machines[1])
      let again = try sandbox.start(["run", "output"], environment: lab.environment)
      #expect(try again.waitForExit() == 0 && !sandbox.exists("tests"), "\(again.errors)")
    }

    private func chunkLogs() -> [String] {
      let paths = (try? FileManager.default.subpathsOfDirectory(atPath: sandbox.file("tests").path)) ?? []
      return paths.filter { $0.contains("/logs/trials/") }.map { sandbox.text("output/tests/\($0)") }
    }

    private static let imageCount = 1280

    /// The numbers of images whose features a worker has computed, per part.
    private func computedParts(_ worker: String) -> [(key: Substring, images: Int)] {
      sandbox.log(worker).matches(of: /computed the features of (\d+) images \((\w+)\)/).map { ($0.2, Int($0.1) ?? 0) }
    }

    private func writeFrozenStudy() throws {
      try Network.compact.initialParameters(seed: 1).safetensors()
        .write(to: sandbox.root.appending(path: "start.safetensors"))
      let fields = "weights: start.safetensors\ntrainable_layers: head\nevaluation: {robustness: false}"
      let text = SmallStudy.text(arms: ["{name: a}"], trials: 3, fields)
      try sandbox.write(text.replacing("training: 8", with: "training: \(Self.imageCount - 8)"), to: "small.yaml")
    }

    @Test func `features of each image are computed once, and the results equal those of one machine`() throws {
      try writeFrozenStudy()
      try sandbox.succeed(["run", "small.yaml", "--workers", "1", "--device", "cpu", "--output", "alone"])
      let run = try sandbox.start(Self.launch, environment: lab.environment)
      #expect(try run.waitForExit() == 0, "\(run.errors)")
      let counts = Self.workers.map { computedParts($0).map(\.images).reduce(0, +) }
      #expect(counts.reduce(0, +) == Self.imageCount, "\(counts)")
      // Several hosts needed the features.
      #expect(Set(try sandbox.column("worker").values).count > 1)
      #expect(try sandbox.reproducibleResults(in: "output") == sandbox.reproducibleResults(in: "alone"))
    }

    @Test func `only the unfinished features of a lost host are computed again`() throws {
      try writeFrozenStudy()
      let run = try sandbox.start(Self.launch, environment: lab.environment)
      var lost: Int?
      // A worker begins a part when it has delivered the previous one.
      try eventually("a host has delivered features: \(run.errors)") {
        lost = Self.workers.firstIndex { computedParts($0).count >= 2 }
        return lost != nil
      }
      let index = try #require(lost)
      let delivered = computedParts(Self.workers[index]).dropLast().map(\.key)
      try lab.cut(lab.machines[index], .both)
      #expect(try run.waitForExit() == 0, "\(run.errors)")
      let others = Self.workers.indices.filter { $0 != index }.flatMap { computedParts(Self.workers[$0]) }.map(\.key)
      #expect(Set(others).count == others.count)
      #expect(Set(others).isDisjoint(with: delivered))
      #expect(Set(try sandbox.column("state").values) == ["done"])
    }
  }
}
