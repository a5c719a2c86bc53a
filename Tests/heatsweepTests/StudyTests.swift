import Foundation
import Kernels
import Studies
import TestKit
import Testing

extension EndToEndTests {
  /// Reproducibility of results, with and without interruptions.
  @Suite struct ReproductionTests {
    @Test func `second run has the same results, and a finished study is not repeated`() throws {
      let sandbox = try StudySandbox()
      #expect(try sandbox.startStudy().waitForExit() == 0)
      try sandbox.expectMatchesReference()
      let table = try Data(contentsOf: sandbox.file("results.csv"))
      let again = try sandbox.startStudy()
      #expect(try again.waitForExit() == 0)
      #expect(again.errors.contains("8 already finished"))
      #expect(try Data(contentsOf: sandbox.file("results.csv")) == table)
    }

    @Test func `trial of a killed worker resumes on another one`() throws {
      let sandbox = try StudySandbox(tinyStudy: TinyStudy.light)
      let run = try sandbox.startStudy()
      let worker = try WorkerProcess.pausedWhileTraining(run, sandbox)
      kill(worker.identifier, SIGKILL)
      #expect(try run.waitForExit() == 0, "\(run.errors)")
      try sandbox.expectMatchesReference()
      let results = try sandbox.results()
      #expect(Set(results.keys) == Set(TinyStudy.keys))
      for (key, row) in results {
        #expect(row["attempts"] == (key == worker.trial ? "2" : "1"), "\(key)")
      }
      #expect(run.errors.contains("; requeued \(worker.trial)"))
    }

    @Test func `killed run resumes with the same command`() throws {
      let sandbox = try StudySandbox(tinyStudy: TinyStudy.light)
      let first = try sandbox.startStudy()
      let worker = try WorkerProcess.pausedWhileTraining(first, sandbox)
      let workers = WorkerProcess.all(of: first)
      #expect(workers.contains(worker.identifier))
      first.signal(SIGKILL)
      for process in workers {
        kill(process, SIGKILL)
      }
      #expect(try first.waitForExit() == -SIGKILL)
      for process in workers {
        try eventually("worker \(process) ends") { WorkerProcess.hasEnded(process) }
      }
      #expect(!sandbox.hasFinalReport)
      let second = try sandbox.startStudy()
      #expect(try second.waitForExit() == 0, "\(second.errors)")
      try sandbox.expectMatchesReference()
      #expect(try sandbox.results()[worker.trial]?["attempts"] == "2")
    }

    @Test func `study stopped by Ctrl-C resumes from its output directory`() throws {
      let sandbox = try StudySandbox(tinyStudy: TinyStudy.light)
      let first = try sandbox.startStudy()
      let worker = try WorkerProcess.pausedWhileTraining(first, sandbox)
      first.signal(SIGINT)
      try eventually("the coordinator is stopping; it wrote: \(first.errors)") { first.errors.contains("stopping;") }
      kill(worker.identifier, SIGCONT)
      #expect(try first.waitForExit() == 130)
      let line = try #require(first.errorLines.last)
      #expect(line.hasPrefix("stopped; progress is saved. To resume, run: "))
      #expect(line.hasSuffix("heatsweep run output"))
      #expect(!sandbox.hasFinalReport)
      // The study file is no longer needed.
      try FileManager.default.removeItem(at: sandbox.root.appending(path: "tiny.yaml"))
      let second = try sandbox.run("run", "output", "--workers", "1")
      #expect(try second.waitForExit() == 0, "\(second.errors)")
      try sandbox.expectMatchesReference()
    }
  }
}

extension EndToEndTests {
  /// Runs with `--trials` and `--images`.
  @Suite struct SubsetTests {
    @Test func `trials of a subset have the results of the full study`() throws {
      let sandbox = try StudySandbox(tinyStudy: TinyStudy.short)
      let run = try sandbox.run("run", "tiny.yaml", "--trials", "1", "--workers", "2", "--output", "output")
      #expect(try run.waitForExit() == 0, "\(run.errors)")
      #expect(run.errors.contains("running a subset of the study: the first trial of each arm; 4 of 8 trials\n"))
      #expect(
        run.errors.contains(/subset finished: 4 of 8 trials in .*; the full study would take about \d.* MB of disk/))
      let keys = TinyStudy.keys.filter { $0.hasSuffix("-00") }
      #expect(Set(try sandbox.results().keys) == Set(keys))
      let reference = try FinishedStudy.of(TinyStudy.short)
      for key in keys {
        let path = "models/\(key)/weights.safetensors"
        #expect(try Data(contentsOf: sandbox.file(path)) == reference.files[path], "\(key)")
      }
      #expect(try summary(sandbox).contains(/"subset" : \{\s*"full_study_trials" : 8,\s*"trials_per_arm" : 1\s*\}/))
      let report = try String(contentsOf: sandbox.file("report.html"), encoding: .utf8)
      #expect(report.contains("Only a subset of the study was run"))
    }

    @Test func `subset resumes only with the same number of images`() throws {
      let sandbox = try StudySandbox(tinyStudy: TinyStudy.short)
      let arguments = ["run", "tiny.yaml", "--workers", "2", "--output", "output"]
      let limits = ["--trials", "1", "--images", "8"]
      #expect(try sandbox.start(arguments + limits).waitForExit() == 0)
      let table = try Data(contentsOf: sandbox.file("results.csv"))
      for other in [[], ["--trials", "1"], ["--images", "16"]] {
        try expectSingleLineError(
          try sandbox.start(arguments + other),
          [
            "subset (the first trial of each arm, at most 8 images per split, now ",
            "or choose another directory with --output",
          ])
      }
      // With the same limits, and from the output directory alone.
      for same in [arguments + limits, ["run", "output", "--workers", "1"]] {
        let run = try sandbox.start(same)
        #expect(try run.waitForExit() == 0, "\(run.errors)")
        #expect(run.errors.contains("4 already finished"))
        #expect(
          run.errors.contains(/at most 8 images per split; 4 of .* trials; the full study would take about \d/))
      }
      #expect(try sandbox.run("report", "output").waitForExit() == 0)
      #expect(try Data(contentsOf: sandbox.file("results.csv")) == table)
      #expect(try summary(sandbox).contains(/"images_per_split" : 8/))
      #expect(try sandbox.run("status", "output").output.contains("subset: the first trial of each arm"))
    }

    @Test func `directory of a full study is not reused with fewer images`() throws {
      let sandbox = try FinishedStudy.reference.get().sandbox()
      try expectSingleLineError(
        try sandbox.start(["run", "tiny.yaml", "--images", "8", "--output", "output"]),
        ["subset (the full study, now at most 8 images per split); undo them, or choose another directory"])
      try sandbox.expectMatchesReference()
    }

    @Test(arguments: [
      (["--images", "4"], "tiny.yaml: --images: expected at least the largest batch size, 8, found 4"),
      (["--images", "10"], "tiny.yaml: --images: expected a multiple of 4, for balanced classes, found 10"),
    ])
    func `subset with an invalid number of images is rejected`(options: [String], line: String) throws {
      let sandbox = try StudySandbox()
      try expectSingleLineError(try sandbox.start(["run", "tiny.yaml", "--output", "output"] + options), [line])
      #expect(!FileManager.default.fileExists(atPath: sandbox.output.path))
    }

    private func summary(_ sandbox: StudySandbox) throws -> String {
      try String(contentsOf: sandbox.file("summary.json"), encoding: .utf8)
    }
  }
}

extension EndToEndTests {
  /// Studies with a fixed instruction set.
  @Suite(.enabled(if: InstructionSet.widest == .avx512, "needs a CPU with AVX-512"))
  struct InstructionSetTests {
    private let sandbox: StudySandbox

    /// Disables AVX-512.
    private let avx2Only = ["HEATSWEEP_MAX_CPU_ISA": "AVX2"]

    init() throws {
      sandbox = try StudySandbox()
      try sandbox.write(TinyStudy.text + "instruction_set: avx2\n", to: "pinned.yaml")
      try sandbox.write(TinyStudy.text + "instruction_set: avx512\n", to: "wide.yaml")
    }

    /// The weights of the first trial of each arm, and the instruction sets in the results.
    private func outcome(
      _ study: String, environment: [String: String] = [:]
    ) throws -> (weights: [Data], instructionSets: Set<String?>) {
      let run = try sandbox.start(
        ["run", study, "--trials", "1", "--workers", "2", "--output", "output"], environment: environment)
      #expect(try run.waitForExit() == 0, "\(run.errors)")
      let results = try sandbox.results()
      let weights = try results.keys.sorted().map {
        try Data(contentsOf: sandbox.file("models/\($0)/weights.safetensors"))
      }
      try FileManager.default.removeItem(at: sandbox.output)
      #expect(results.values.allSatisfy { $0["worker_cpu"] == Processor.model && $0["worker_threads"] == "1" })
      return (weights, Set(results.values.map { $0["worker_instruction_set"] }))
    }

    @Test func `pinned instruction set gives bit-identical weights on different CPUs`() throws {
      let pinned = try outcome("pinned.yaml")
      let avx2 = try outcome("tiny.yaml", environment: avx2Only)
      #expect(pinned.instructionSets == ["avx2"] && avx2.instructionSets == ["avx2"])
      #expect(pinned.weights.count == 4 && pinned.weights == avx2.weights)
      // Without a fixed instruction set, the weights differ, since oneDNN computes dense layers differently with
      // AVX-512.
      let native = try outcome("tiny.yaml")
      #expect(native.instructionSets == ["avx512"] && native.weights != pinned.weights)
    }

    @Test func `worker without the pinned instruction set fails`() throws {
      let run = try sandbox.start(
        ["run", "wide.yaml", "--trials", "1", "--workers", "1", "--output", "output"], environment: avx2Only)
      #expect(try run.waitForExit() == 1)
      #expect(
        run.errorLines.last
          == "Error: instruction_set: the study requires avx512, which this CPU (\(Processor.model)) does not support")
    }
  }
}
