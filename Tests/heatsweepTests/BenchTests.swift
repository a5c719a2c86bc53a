import Foundation
import Testing

extension EndToEndTests {
  /// The commands of `heatsweep-bench`.
  @Suite struct BenchTests {
    private func start(_ arguments: [String], in sandbox: StudySandbox) throws -> ProgramRun {
      let program = ProgramRun.program.deletingLastPathComponent().appending(path: "heatsweep-bench")
      return try ProgramRun(arguments, in: sandbox.root, program: program)
    }

    private func object(_ arguments: [String]) throws -> [String: any Sendable] {
      let sandbox = try StudySandbox(tinyStudy: TinyStudy.short)
      defer { withExtendedLifetime(sandbox) {} }
      let run = try start(arguments, in: sandbox)
      #expect(try run.waitForExit() == 0, "\(run.errors)")
      #expect(run.output.split(separator: "\n").count == 1 && run.messages.isEmpty)
      return try #require(
        try JSONSerialization.jsonObject(with: Data(run.output.utf8)) as? [String: any Sendable])
    }

    /// `scripts/bench-peers/torch_step.py` prints the same fields.
    @Test func `step is a line of JSON`() throws {
      let step = try object(["step", "--batch-size", "1", "--steps", "1"])
      #expect(
        Set(step.keys) == [
          "engine", "model", "loss", "batch_size", "threads", "ms_per_image_median", "ms_per_image_min", "peak_rss_mb",
          "cpu_ms_per_image",
        ])
      #expect(step["batch_size"] as? Int == 1 && step["loss"] as? String == "heatmap")
    }

    @Test func `sweep without a study is a line of JSON`() throws {
      let overhead = try object(["sweep", "--trials", "20", "--workers", "2"])
      #expect(overhead["trials"] as? Int == 20 && overhead["workers"] as? Int == 2)
      for name in [
        "seconds", "trials_per_second", "coordinator_cpu_ms_per_trial", "worker_cpu_ms_per_trial", "durable_write_ms",
      ] {
        #expect(overhead[name] as? Double ?? 0 > 0, "\(name)")
      }
    }

    @Test func `sweep with a study is a line of JSON`() throws {
      let rates = try object(["sweep", "tiny.yaml", "--trials", "1", "--images", "16"])
      let runs = try #require(rates["runs"] as? [[String: any Sendable]])
      #expect(runs.map { $0["workers"] as? Int } == [1, 2])
      for run in runs {
        #expect((0...1).contains(run["compute_fraction"] as? Double ?? -1), "\(run)")
      }
      #expect(rates["compute_fraction"] as? Double != nil && rates["two_worker_speedup"] as? Double != nil)
    }

    @Test func `report is a line of JSON`() throws {
      let report = try object(["report", "--trials", "4", "--workers", "2"])
      #expect(report["trials"] as? Int == 4 && report["duplicate_results"] as? Int == 0)
      for name in ["report", "status", "small_status", "resume"] {
        #expect(report["\(name)_seconds"] as? Double != nil, "\(name)")
      }
    }

    @Test(arguments: [
      (["step", "--batch-size", "0"], "--batch-size: expected a number from 1 to 1024, found 0"),
      (["sweep", "missing.yaml"], "missing.yaml: expected a study file, found no such file"),
      (["sweep", "tiny.yaml", "--rounds", "0"], "--rounds: expected a number from 1 to 1000, found 0"),
      (["sweep", "tiny.yaml", "--trials", "0"], "--trials: expected a number from 1 to 100000, found 0"),
      (["sweep", "tiny.yaml", "--images", "0"], "--images: expected a number from 1 to 100000, found 0"),
      (
        ["sweep", "tiny.yaml", "--images", "4"],
        "tiny.yaml: --images: expected at least the largest batch size, 8, found 4"
      ),
      (["sweep", "--trials", "0"], "--trials: expected a number from 1 to 100000, found 0"),
      (["sweep", "--workers", "0"], "--workers: expected a number from 1 to 1024, found 0"),
    ])
    func `invalid option is a one-line error`(arguments: [String], message: String) throws {
      let sandbox = try StudySandbox()
      defer { withExtendedLifetime(sandbox) {} }
      try expectSingleLineError(try start(arguments, in: sandbox), [message])
    }
  }
}
