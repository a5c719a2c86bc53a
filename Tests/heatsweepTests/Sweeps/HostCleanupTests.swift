import Files
import Foundation
import Networks
import TestKit
import Testing

extension EndToEndTests {
  /// What studies leave on their hosts; see `FakeHosts`. All files of the hosts are in the sandbox's folder `host`.
  @Suite struct HostCleanupTests {
    private static let launch = ["run", "small.yaml", "--hosts", "hosts.yaml", "--output"]

    private let sandbox: StudySandbox
    private let environment: [String: String]

    private var hostFolder: URL { sandbox.root.appending(path: "host") }

    init() throws {
      try FakeHosts.programCopy.get()
      (sandbox, environment) = try FakeHosts.sandbox(hosts: "")
      try hostFolder.makeDirectory()
      symlink(FakeHosts.directory.appending(path: "programs").path, hostFolder.appending(path: "programs").path)
      try sandbox.writePhotos()
      try Network.compact.initialParameters(seed: 1).safetensors()
        .write(to: sandbox.root.appending(path: "start.safetensors"))
    }

    private func writeStudy(epochs: Int, trials: Int = 1) throws {
      try sandbox.write(
        """
        name: small
        experiments: [{name: photos, data: {folder: photos, patients: none, size: [32, 32]}}]
        model: compact
        weights: start.safetensors
        evaluation: {swap_test: never, concepts: false, robustness: false}
        trials_per_arm: \(trials)
        min_validation_accuracy: 0
        arms: [{name: probe, trainable_layers: head}, {name: tuned, trainable_layers: all, epochs: \(epochs)}]
        """, to: "small.yaml")
    }

    /// Returns an item of the host file. Hosts with the same `cache` share it, as with a home directory on NFS.
    private func host(_ name: String, cache: String, _ fields: String = "host: here", variables: String = "") -> String
    {
      "  - {name: \(name), \(fields), environment: {HEATSWEEP_CACHE: \(hostFolder.path)/\(cache), \(variables)}}\n"
    }

    private func writeHosts(_ hosts: [String]) throws {
      try FakeHosts.writeHostFile(hosts.joined(), in: sandbox, isIsolated: true)
    }

    /// The files on the hosts, except the program.
    private var files: [String] {
      (FileManager.default.subpaths(atPath: hostFolder.path) ?? []).filter {
        !$0.hasPrefix("programs") && hostFolder.appending(path: $0).fileStatus.map { $0.st_mode & S_IFMT } == S_IFREG
      }
    }

    private func has(_ suffix: String, in cache: String = "") -> Bool {
      files.contains { $0.hasPrefix(cache) && $0.hasSuffix(suffix) }
    }

    @discardableResult private func complete(_ arguments: [String]) throws -> ProgramRun {
      let run = try sandbox.start(arguments, environment: environment)
      #expect([0, 3].contains(try run.waitForExit()), "\(run.errors)")
      return run
    }

    private func startEndlessStudy() throws -> ProgramRun {
      try writeStudy(epochs: 10_000)
      let run = try sandbox.start(Self.launch + ["output"], environment: environment)
      try sandbox.waitForTraining(of: "photos-tuned-00")
      return run
    }

    @Test func `ten hosts with faults give the undisturbed weights, and keep nothing of the study`() throws {
      try writeStudy(epochs: 10, trials: 16)
      try sandbox.succeed(["run", "small.yaml", "--workers", "2", "--output", "undisturbed"])
      try sandbox.write("", to: "nvidia0")
      let names = (0..<10).map { "lab\($0)" }
      // The first host has a GPU, but no PyTorch.
      let hosts =
        [
          host(
            names[0], cache: "0", "host: here, python: /bin/false", variables: "HEATSWEEP_DEVICES: \(sandbox.root.path)"
          )
        ]
        + (1..<10).map { host(names[$0], cache: "\($0 / 2)") }
      try writeHosts(hosts)
      let first = try sandbox.start(Self.launch + ["output"], environment: environment)
      var paused: [String: pid_t] = [:]
      try eventually("all hosts train: \(first.errors)") {
        let checkpoints = files.filter { $0.contains("/checkpoint-") }
        for name in names where paused[name] == nil && checkpoints.contains(where: { $0.contains("/\(name)/") }) {
          paused[name] = sandbox.log("\(name)-1").matches(of: /process=(\d+)/).last.flatMap { pid_t($0.1) }
          if let process = paused[name] { kill(process, SIGSTOP) }
        }
        return paused.count == names.count
      }
      #expect(first.errors.contains("lab0: training on the CPU: a GPU was found, but"), "\(first.errors)")
      #expect(has(".images") && has(".features") && has(".key"), "\(files)")
      first.signal(SIGKILL)
      try eventually("the coordinator has exited") { WorkerProcess.hasEnded(first.identifier) }
      for path in files where path.contains("/checkpoint-") {
        try? Data("damaged".utf8).write(to: hostFolder.appending(path: path))
      }
      for (name, process) in paused {
        kill(process, name < "lab5" ? SIGKILL : SIGCONT)
      }
      try writeHosts(hosts.dropLast(2))

      try complete(["run", "output"])
      #expect(files == [])
      try eventually("no process is left") { ProcessList.all(usingTemporaryDirectory: sandbox.root).isEmpty }
      #expect(try sandbox.reproducibleResults(in: "output") == sandbox.reproducibleResults(in: "undisturbed"))
      for trial in try sandbox.results().keys {
        let weights = ["output", "undisturbed"].map { "\(sandbox.root.path)/\($0)/models/\(trial)/weights.safetensors" }
        #expect(FileManager.default.contentsEqual(atPath: weights[0], andPath: weights[1]), "\(trial)")
      }
    }

    @Test func `stopped study keeps its files until a host is dropped, or it is completed without hosts`() throws {
      try writeHosts([host("a", cache: "shared"), host("b", cache: "shared"), host("c", cache: "own")])
      let run = try startEndlessStudy()
      try eventually("all hosts have joined") { run.errors.matches(of: /running 1 worker/).count == 3 }
      run.signal(SIGINT)
      #expect(try run.waitForExit() == 130 && has(".images"), "\(run.errors)")
      let kept = files.sorted()
      try writeStudy(epochs: 1)
      try complete(Self.launch + ["other"])
      #expect(files.sorted() == kept)

      try writeHosts([host("a", cache: "shared")])
      let resumed = try sandbox.start(["run", "output"], environment: environment)
      try eventually("only one host has files: \(files)") {
        !files.contains { $0.contains(/^own|\/[bc](\/|$)/) } && has(".images", in: "shared")
      }
      resumed.signal(SIGINT)
      try resumed.waitForExit()
      try sandbox.succeed(["cancel", "output", "--arm", "tuned"])
      try complete(["run", "output", "--local"])
      #expect(files == [] && !sandbox.exists("launch-files.json"))
    }

    @Test(.enabled(if: SmallDisk.isSupported, "mounts need root"))
    func `host that cannot be reached at the end is named, and cleaned up by the next run`() throws {
      try writeHosts([host("a", cache: "a", "host: desktop")])
      let run = try startEndlessStudy()
      run.signal(SIGINT)
      try run.waitForExit()
      try sandbox.write("", to: "logins-fail")
      try sandbox.succeed(["cancel", "output", "--arm", "tuned"])
      let errors = try complete(["run", "output"]).errors
      #expect(errors.contains("warning: images of the study may be left on a: ") && has(".images"), "\(errors)")
      unlink(sandbox.root.appending(path: "logins-fail").path)
      #expect(try !complete(["run", "output"]).errors.contains("may be left") && files == [])
    }

    @Test func `copy of a directory names the files of the original, and leaves them`() throws {
      try writeHosts([host("a", cache: "a")])
      let run = try startEndlessStudy()
      run.signal(SIGINT)
      try run.waitForExit()
      try FileManager.default.copyItem(at: sandbox.output, to: sandbox.root.appending(path: "copy"))
      try sandbox.succeed(["cancel", "copy", "--arm", "tuned"])
      let errors = try complete(["run", "copy", "--hosts", "hosts.yaml"]).errors
      let folder = try #require(errors.firstMatch(of: /delete its files on a: (sweeps\/[\w-]+)/), "\(errors)").1
      #expect(has(".key", in: String(folder)) && has(".images"), "\(files)")
    }

    @Test func `host keeps its cache on request, but no key and no checkpoint`() throws {
      try writeHosts([host("a", cache: "a", "host: here, keep_cache: true")])
      try writeStudy(epochs: 1)
      try complete(Self.launch + ["output"])
      #expect(has(".images") && has(".features") && files.allSatisfy { $0.hasPrefix("a/") }, "\(files)")
    }
  }
}
