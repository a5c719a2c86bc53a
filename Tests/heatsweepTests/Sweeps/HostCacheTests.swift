import Files
import Foundation
import Networks
import TestKit
import Testing

extension EndToEndTests {
  /// Workers of another host, which has neither the images nor the weights of a study.
  @Suite struct HostCacheTests {
    private let sandbox: StudySandbox
    private let weights: Data

    private var endpoint: String { "ipc://\(sandbox.root.path)/socket" }

    init() throws {
      sandbox = try StudySandbox(
        study: """
          name: small
          experiments: [{name: photos, data: {folder: photos, patients: none, size: [32, 32]}}]
          model: compact
          weights: start.safetensors
          trainable_layers: head
          evaluation: {swap_test: never, concepts: false}
          trials_per_arm: 2
          min_validation_accuracy: 0
          arms: [{name: a}]
          """)
      try sandbox.writePhotos()
      weights = try Network.compact.initialParameters(seed: 1).safetensors().encoded()
      // Only the coordinator looks for the weights in this directory.
      let copies = sandbox.root.appending(path: "data/heatsweep/weights")
      try FileManager.default.createDirectory(at: copies, withIntermediateDirectories: true)
      try weights.write(to: copies.appending(path: "\(sha256(weights)).safetensors"))
    }

    private func startCoordinator(_ output: String) throws -> ProgramRun {
      let original = sandbox.root.appending(path: "start.safetensors")
      try weights.write(to: original)
      let run = try sandbox.start(
        ["coordinator", "small.yaml", "--bind", endpoint, "--output", output],
        environment: ["XDG_DATA_HOME": sandbox.root.appending(path: "data").path])
      try eventually("the coordinator is listening: \(run.errors)") { run.errors.contains("listening on") }
      try FileManager.default.removeItem(at: original)
      return run
    }

    /// Starts a worker as an agent does, which decides what stays in the cache.
    private func startWorker(_ name: String) throws -> ProgramRun {
      try startWorker(name, options: ["--identity", UUID().uuidString])
    }

    private func startWorker(_ name: String, options: [String]) throws -> ProgramRun {
      try sandbox.start(
        ["worker", "--connect", endpoint, "--directory", name, "--cache", "host", "--device", "cpu"] + options)
    }

    /// Runs the study with two workers, checks the number of their downloads, and returns the coordinator's messages.
    private func run(_ output: String, downloads: Int) throws -> String {
      let coordinator = try startCoordinator(output)
      let workers = try ["one", "two"].map { try startWorker($0) }
      try #require(try coordinator.waitForExit() == 0, "\(coordinator.errors)")
      for worker in workers {
        worker.signal(SIGKILL)
        try worker.waitForExit()
      }
      let logs = workers.map { $0.output + $0.errors }.joined()
      #expect(logs.matches(of: /downloading \d+ bytes/).count == downloads, "\(logs)")
      return coordinator.errors
    }

    private func entries(in cache: String) throws -> [URL] {
      let folder = sandbox.root.appending(path: cache)
      return try FileManager.default.subpathsOfDirectory(atPath: folder.path).sorted()
        .map { folder.appending(path: $0) }.filter { CacheDirectory.Kind(rawValue: $0.pathExtension) != nil }
    }

    @Test func `images, weights and features arrive once, and again if they are damaged`() throws {
      _ = try run("first", downloads: 2)
      let files = try entries(in: "host")
      try #require(files.map(\.pathExtension) == ["images", "features", "data"], "\(files)")
      // Open files keep their inodes from being reused.
      let handles = try files.map { try FileHandle(forWritingTo: $0) }
      let inodes = files.map { $0.fileStatus?.st_ino }
      #expect(try !run("second", downloads: 0).contains("damaged"))
      #expect(try entries(in: "host").map { $0.fileStatus?.st_ino } == inodes)

      let own = try #require(try entries(in: "cache").first)
      for handle in try handles + [FileHandle(forWritingTo: own)] {
        try handle.seek(toOffset: 1000)
        try handle.write(contentsOf: Data(repeating: 1, count: 4096))
      }
      let errors = try run("third", downloads: 2)
      for file in files + [own] {
        let name = file.pathComponents.suffix(3).joined(separator: "/")
        #expect(errors.contains("\(name): this file of the cache is damaged"), "\(errors)")
      }
      #expect(try sandbox.reproducibleResults(in: "third") == sandbox.reproducibleResults(in: "first"))
    }

    @Test func `workers without an agent leave nothing, also of one that was killed`() throws {
      let killed = WorkerCache(in: sandbox.root.appending(path: "host"), forCoordinatorAt: "tcp://earlier:5555").url
      try Data().write(to: killed.appending(path: "scans.images"))
      let coordinator = try startCoordinator("output")
      let workers = try ["one", "two"].map { try startWorker($0, options: []) }
      try #require(try coordinator.waitForExit() == 0, "\(coordinator.errors)")
      for worker in workers {
        // One may have come too late.
        worker.signal(SIGTERM)
        try worker.waitForExit()
      }
      #expect(workers.map(\.errors).joined().matches(of: /downloading \d+ bytes/).count == 2)
      #expect(try FileManager.default.contentsOfDirectory(atPath: sandbox.root.path + "/host") == [])
    }

    @Test func `images that are damaged after the coordinator has opened them reach no host`() throws {
      let coordinator = try startCoordinator("output")
      let handle = try FileHandle(forWritingTo: try #require(try entries(in: "cache").first))
      try handle.seek(toOffset: 1000)
      try handle.write(contentsOf: Data(repeating: 1, count: 4096))
      let worker = try startWorker("one")
      defer { worker.signal(SIGKILL) }
      #expect(try coordinator.waitForExit() != 0 && coordinator.errors.contains("is damaged"), "\(coordinator.errors)")
      #expect(((try? entries(in: "host")) ?? []).allSatisfy { $0.pathExtension != "images" })
    }

    @Test func `wait for another worker's download shows progress, can be stopped, and ends if that is stuck`() throws {
      let cache = CacheDirectory(url: sandbox.root.appending(path: "host/received"), kind: .data)
      let draft = try #require(try cache.acquire(blake2b(weights)))
      defer { withExtendedLifetime(draft) {} }
      let coordinator = try startCoordinator("output")
      let first = try startWorker("one")
      try eventually("the wait counts as progress: \(coordinator.errors)") {
        draft.touch()
        return try sandbox.succeed("status", "output", "--json").output.contains(/same file \([1-9]\d* s\)/)
      }
      first.signal(SIGINT)
      #expect(try [0, -SIGINT].contains(first.waitForExit()), "\(first.errors)")

      let path = cache.url.appending(path: "\(blake2b(weights)).partial").path
      try FileManager.default.setAttributes([.modificationDate: Date.now - 100], ofItemAtPath: path)
      _ = try startWorker("two")
      #expect(try coordinator.waitForExit() == 0, "\(coordinator.errors)")
      #expect(!coordinator.errors.contains("failed"), "\(coordinator.errors)")
    }
  }
}
