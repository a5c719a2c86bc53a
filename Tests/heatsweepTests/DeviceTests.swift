import Attribution
import Foundation
import Kernels
import Networks
import Processes
import TestKit
import Testing

private let pythonWithPyTorch = Python.withModules("torch")

extension EndToEndTests {
  /// The settings `--device` and `device`.
  @Suite(.integration(if: pythonWithPyTorch != nil, "needs PyTorch")) struct DeviceTests {
    /// The test loss of each tested model by trial ID.
    private func losses(_ table: [[String]]) throws -> [String: Double] {
      let columns = try ["trial_id", "test_loss"].map { try #require(table[0].firstIndex(of: $0)) }
      return Dictionary(
        uniqueKeysWithValues: table.dropFirst().compactMap { row in
          Double(row[columns[1]]).map { (row[columns[0]], $0) }
        })
    }

    private func expectResultsOfCPU(_ sandbox: StudySandbox, count: Int) throws {
      let results = try sandbox.results()
      let expected = try losses(FinishedStudy.reference.get().results)
      #expect(results.count == count)
      for (trial, result) in results {
        let found = result["test_loss"].flatMap(Double.init) ?? .nan
        let loss = try #require(expected[trial])
        #expect(abs(found - loss) < 0.01 * loss, "\(trial): \(found) instead of \(loss), \(result)")
      }
    }

    /// PyTorch's CPU build uses the same code as GPUs. With one worker, since each loads PyTorch for seconds.
    @Test func `trial of a killed worker resumes on PyTorch, and all results agree with those of the CPU`() throws {
      let sandbox = try StudySandbox()
      try sandbox.write(TinyStudy.text + "precision: float32\n", to: "tiny.yaml")
      let run = try sandbox.start([
        "run", "tiny.yaml", "--trials", "1", "--workers", "1", "--output", "output", "--device", "torch-cpu",
        "--python", try #require(pythonWithPyTorch).path,
      ])
      let worker = try WorkerProcess.pausedWhileTraining(run, sandbox)
      kill(worker.identifier, SIGKILL)
      #expect(try run.waitForExit() == 0, "\(run.errors)")
      let results = try sandbox.results()
      #expect(results[worker.trial]?["attempts"] == "2")
      #expect(results.values.allSatisfy { $0["worker_device"] == "PyTorch's CPU" })
      try expectResultsOfCPU(sandbox, count: 4)
    }

    /// Starts the tiny study on simulated GPUs; see `SimulatedGPU.makeGPUs`.
    private func start(
      _ sandbox: StudySandbox, on gpus: [(memory: Int, operators: Int)], _ options: [String]
    ) throws -> ProgramRun {
      let environment = try SimulatedGPU.makeGPUs(gpus, in: sandbox.root.appending(path: "devices"))
      return try sandbox.start(
        ["run", "tiny.yaml", "--output", "output", "--device", "gpu"] + options, environment: environment)
    }

    /// The number of operators with which heatsweep checks a GPU.
    private func selfTestLength() throws -> Int {
      let gpu = try SimulatedGPU()
      try DeviceCheck.run(on: gpu.device)
      return gpu.counts.operators
    }

    /// Two workers share each GPU. One GPU stops working during their first trials, after three self-tests.
    @Test(.needsSimulatedGPU) func `trials of a GPU that stops working resume on another one`() throws {
      let sandbox = try StudySandbox()
      let run = try start(sandbox, on: [(0, 0), (0, 3 * selfTestLength() + 400)], ["--workers-per-gpu", "2"])
      #expect(try run.waitForExit() == 0, "\(run.errors)")
      #expect(run.errors.contains("simulated GPU 1: PyTorch: CUDA error: unspecified launch failure"), "\(run.errors)")
      #expect(!run.errors.contains(" failed on "), "\(run.errors)")
      #expect(try sandbox.results().values.allSatisfy { $0["worker_device"] == "simulated GPU 0" })
      try expectResultsOfCPU(sandbox, count: 8)
    }

    /// The GPUs pass the test in Python. They fail that of heatsweep, or during the first trial.
    @Test(.needsSimulatedGPU, arguments: [false, true], [false, true])
    func `machine whose GPU does not work trains on all its cores, and says why`(passes: Bool, isHost: Bool) throws {
      let operators = passes ? try 2 * selfTestLength() + 150 : 50
      let (sandbox, path) = try FakeHosts.sandbox(hosts: "")
      let devices = try SimulatedGPU.makeGPUs([(0, operators)], in: sandbox.root.appending(path: "devices"))
      let variables = devices.map { "\($0): \($1)" }.joined(separator: ", ")
      try sandbox.write(
        "{directory: \(FakeHosts.directory.path), hosts: [here], environment: {\(variables)}}", to: "hosts.yaml")
      try sandbox.write(SmallStudy.text(arms: ["{name: a, epochs: 10}"], trials: 4), to: "small.yaml")
      let run = try sandbox.start(
        ["run", "small.yaml", "--output", "output"] + (isHost ? ["--hosts", "hosts.yaml"] : []),
        environment: isHost ? path : devices)
      #expect(try run.waitForExit() == 0, "\(run.errors)")
      #expect(run.errors.contains(/training on the CPU.*unspecified launch failure/), "\(run.errors)")
      #expect(try Set(sandbox.column("worker_device").values) == ["CPU"])
      #expect(sandbox.exists("logs/\(isHost ? "here" : "worker")-\(min(AvailableCores.count, 4)).log"))
    }

    /// The host's Python notes each call.
    @Test func `GPUs of a host are not tested outside of its hours`() throws {
      let (sandbox, environment) = try FakeHosts.sandbox(hosts: "")
      try sandbox.write("", to: "nvidia0")
      try sandbox.write("#!/bin/sh\necho >>\(sandbox.root.path)/calls\n", to: "python")
      chmod(sandbox.root.path + "/python", 0o755)
      let hour = (Calendar.current.component(.hour, from: Date()) + 3) % 23
      let fields = "python: \(sandbox.root.path)/python, environment: {HEATSWEEP_DEVICES: \(sandbox.root.path)}"
      try FakeHosts.writeHostFile("  - {host: here, hours: \(hour):00-\(hour + 1):00, \(fields)}", in: sandbox)
      let run = try sandbox.start(FakeHosts.arguments, environment: environment)
      try eventually("the host waits: \(run.errors)") { run.errors.contains("runs workers only at") }
      #expect(sandbox.text("calls") == "")
      try FakeHosts.writeHostFile("  - {host: here, device: gpu, \(fields)}", in: sandbox)
      try eventually("the GPU is missed: \(run.errors)") { run.errors.contains("cannot run workers: a GPU was found") }
      #expect(sandbox.text("calls") == "\n")
    }

    @Test(.needsSimulatedGPU) func `workers avoid a GPU that fails its self-test`() throws {
      let sandbox = try StudySandbox()
      let environment = try SimulatedGPU.makeGPUs([(0, 0), (0, 0)], in: sandbox.root.appending(path: "devices"))
      let run = try sandbox.start(
        ["run", "tiny.yaml", "--output", "output", "--workers", "2", "--trials", "1"],
        environment: environment.merging(["SIMULATED_UNSUPPORTED_GPU": "0"]) { $1 })
      #expect(try run.waitForExit() == 0 && !run.errors.contains("ended with"), "\(run.errors)")
      #expect(try Set(sandbox.column("worker_device").values) == ["simulated GPU 1"])
    }

    @Test(.needsSimulatedGPU, arguments: [[:], ["CUDA_VISIBLE_DEVICES": "0"], ["SLURM_GPUS_ON_NODE": "1"]])
    func `job of Slurm uses a GPU only if it was given one`(allocation: [String: String]) throws {
      let sandbox = try StudySandbox()
      var environment = try SimulatedGPU.makeGPUs([(0, 0)], in: sandbox.root.appending(path: "devices"))
      environment["SLURM_JOB_ID"] = "7"
      let worker = try sandbox.start(
        ["worker", "--connect", "missing"], environment: environment.merging(allocation) { $1 })
      try eventually("it has chosen its device: \(worker.errors)") { worker.errors.contains("started") }
      #expect(worker.errors.contains("on the CPU: Slurm has given this job no GPU") == allocation.isEmpty)
      #expect(worker.errors.contains("on the CPU") == allocation.isEmpty, "\(worker.errors)")
    }

    @Test(.needsSimulatedGPU) func `worker whose GPU fails exits with a code after which Kubernetes replaces it`()
      throws
    {
      let sandbox = try StudySandbox()
      let environment = try SimulatedGPU.makeGPUs(
        [(0, selfTestLength() + 150)], in: sandbox.root.appending(path: "devices"))
      let endpoint = "ipc://\(sandbox.root.path)/socket"
      _ = try sandbox.start(["coordinator", "tiny.yaml", "--output", "output", "--bind", endpoint])
      let worker = try sandbox.start(["worker", "--connect", endpoint], environment: environment)
      #expect(try worker.waitForExit() == 69 && worker.errors.contains("stopped working"), "\(worker.errors)")
    }

    /// The second GPU has enough memory for the self-test only, and the third stops working near the end.
    @Test(.needsSimulatedGPU) func `predict gives the probabilities of the CPU on a GPU, or none`() throws {
      let sandbox = try FinishedStudy.reference.get().sandbox()

      func predict(_ name: String, on gpus: [(memory: Int, operators: Int)]) throws -> ProgramRun {
        let environment = try SimulatedGPU.makeGPUs(gpus, in: sandbox.root.appending(path: "devices-\(name)"))
        let options = ["--output", "\(name).csv", "--heatmaps", name, "--method", "input_gradient"]
        let run = try sandbox.start(["predict", "output", "--trial", "0"] + options, environment: environment)
        try run.waitForExit()
        return run
      }

      func numbers(_ name: String) throws -> [Double] {
        try sandbox.rows("\(name).csv").map { try #require($0["probability"].flatMap(Double.init)) }
      }

      #expect(try !predict("cpu", on: []).errors.contains("computing on"))
      #expect(try predict("gpu", on: [(0, 0)]).errors.contains("computing on simulated GPU 0"))
      #expect(try predict("small", on: [(10_000_000, 0)]).errors.contains("continuing on the CPU"))
      // The number of operators is the third member of `SharedState` in `gpu.cpp`.
      let state = try Data(contentsOf: sandbox.root.appending(path: "devices-gpu/nvidia0"))
      let operators = state.withUnsafeBytes { $0.loadUnaligned(fromByteOffset: 16, as: Int.self) }
      #expect(try predict("broken", on: [(0, operators - 5)]).errors.contains("launch failure; try --device cpu"))
      #expect(try zip(numbers("gpu"), numbers("cpu")).map { abs($0 - $1) }.max() ?? 1 < 1e-4)
      #expect(try numbers("small") == numbers("cpu"))
      #expect(throws: (any Error).self) { try numbers("broken") }
    }

    @Test(.needsSimulatedGPU, .enabled(if: hasPatchWeights, "downloading facebook/dinov2-small failed"))
    func `study for the CPU does not look for the concepts that it ignores on a GPU`() throws {
      let sandbox = try StudySandbox()
      try sandbox.linkWeights()
      try CrossedScans().write(to: sandbox.root.appending(path: "scans"))
      let text = """
        name: scans
        device: cpu
        trials_per_arm: 1
        epochs: 1
        arms: [{name: a, mitigation: {ignore: 1}}]
        experiments: [{name: scans, data: {folder: scans, patients: none, size: [42, 42]}}]
        """
      try sandbox.write(text, to: "study.yaml")
      let environment = try SimulatedGPU.makeGPUs([(0, 0)], in: sandbox.root.appending(path: "devices"))
      let run = try sandbox.start(["run", "study.yaml", "--output", "output"], environment: environment)
      #expect(try run.waitForExit(timeout: .seconds(600)) == 0 && sandbox.exists("concepts.json"), "\(run.errors)")
      #expect(!run.errors.contains("simulated GPU"), "\(run.errors)")
    }

    /// The GPU reports 100 times the memory that is left of it.
    @Test(.needsSimulatedGPU) func `batches of tests shrink if others hold most of the memory`() throws {
      let sandbox = try StudySandbox()
      let text = """
        name: large
        trials_per_arm: 1
        epochs: 1
        batch_size: 4
        images: {training: 8, validation: 320, test: 8}
        arms: [{name: a}]
        experiments: [{name: size, scenario: size}]
        """
      try sandbox.write(text, to: "tiny.yaml")
      let run = try start(sandbox, on: [(120_000_000, 0)], [])
      #expect(try run.waitForExit() == 0 && !run.errors.contains(" failed on "), "\(run.errors)")
      #expect(try sandbox.column("worker_device") == ["size-a-00": "simulated GPU 0"])
    }

    /// A worker needs 40 MB.
    @Test(.needsSimulatedGPU) func `GPU with too little memory for two workers gets one`() throws {
      let sandbox = try StudySandbox()
      let run = try start(sandbox, on: [(60_000_000, 0)], ["--workers-per-gpu", "2", "--trials", "1"])
      #expect(try run.waitForExit() == 0, "\(run.errors)")
      #expect(run.errors.contains("continuing with fewer workers on this GPU"), "\(run.errors)")
      #expect(!run.errors.contains(" failed on "), "\(run.errors)")
      try expectResultsOfCPU(sandbox, count: 4)
    }

    @Test(.needsSimulatedGPU) func `study that began on a GPU resumes on the CPU if its file allows that`() throws {
      let sandbox = try StudySandbox()
      try sandbox.write(TinyStudy.text + "device: gpu\n", to: "tiny.yaml")
      let options = ["run", "tiny.yaml", "--output", "output", "--device", "cpu", "--trials", "1"]
      try expectSingleLineError(sandbox.start(options), ["--device cpu", "`device: gpu`"])
      try sandbox.write(TinyStudy.text + "device: any\n", to: "tiny.yaml")
      let run = try start(sandbox, on: [(0, 0)], ["--trials", "1"])
      let worker = try WorkerProcess.pausedWhileTraining(run, sandbox)
      for process in [run.identifier, worker.identifier] {
        kill(process, SIGKILL)
      }
      try run.waitForExit()
      let resumed = try sandbox.start(options)
      #expect(try resumed.waitForExit() == 0, "\(resumed.errors)")
      let result = try sandbox.results()[worker.trial]
      #expect(result?["worker_device"] == "CPU" && result?["attempts"] == "2")
      try expectResultsOfCPU(sandbox, count: 4)
    }

    @Test(
      .needsSimulatedGPU,
      arguments: [
        ("python3", "cannot use it: The NVIDIA driver on your system is too old (found version 12020); "),
        ("no-such-python", "no-such-python"),
      ])
    func `study runs on the CPU if PyTorch is missing or newer than the driver`(python: String, reason: String) throws {
      let sandbox = try StudySandbox()
      var environment = try SimulatedGPU.makeGPUs([(0, 0)], in: sandbox.root.appending(path: "devices"))
      environment["SIMULATED_DRIVER"] = "12020"
      let options = ["run", "tiny.yaml", "--output", "output", "--trials", "1", "--python", python]
      let required = try sandbox.start(options + ["--device", "gpu"], environment: environment)
      try expectSingleLineError(required, ["device gpu: a GPU was found, but ", reason])
      let run = try sandbox.start(options, environment: environment)
      #expect(try run.waitForExit() == 0, "\(run.errors)")
      #expect(run.errors.contains("training on the CPU: a GPU was found, but ") && run.errors.contains(reason))
      #expect(try sandbox.results().values.allSatisfy { $0["worker_device"] == "CPU" })
    }
  }

  /// Which trials train in mixed precision, and what `results.csv` says about it.
  @Suite(.integration(if: pythonWithPyTorch != nil, "needs PyTorch")) struct MixedPrecisionTests {
    private static let arguments = ["run", "study.yaml", "--output", "output"]

    /// Returns the environment with simulated GPUs, of which the last one has bfloat16.
    private func gpus(_ count: Int, in sandbox: StudySandbox) throws -> [String: String] {
      let directory = sandbox.root.appending(path: "devices-\(count)")
      return try SimulatedGPU.makeGPUs(Array(repeating: (0, 0), count: count), in: directory)
        .merging(["SIMULATED_BFLOAT16": "\(count - 1)"]) { $1 }
    }

    private func run(
      _ text: String, in sandbox: StudySandbox, _ environment: [String: String], _ options: [String] = []
    )
      throws
    {
      try sandbox.write(text, to: "study.yaml")
      let run = try sandbox.start(Self.arguments + options, environment: environment)
      try #require(try run.waitForExit() == 0, "\(run.errors)")
    }

    @Test(
      .needsSimulatedGPU,
      arguments: [
        ("", "0", "mixed"), ("", "", "float32"), ("precision: float32", "0", "float32"),
        ("device: cpu", "0", "float32"),
      ])
    func `steps are mixed if the study and the GPU allow it, and a linear probe never is`(
      field: String, gpusWithBFloat16: String, expected: String
    ) throws {
      let sandbox = try StudySandbox()
      let layers = ["pool", "conv 3x3x4", "pool", "global average", "dense 4"]
      try Network.sequential("layers", inputShape: [105, 135, 1], layers: layers).initialParameters(seed: 3)
        .safetensors().write(to: sandbox.root.appending(path: "start.safetensors"))
      let probe = "model: {layers: [\(layers.joined(separator: ", "))]}, weights: start.safetensors"
      let arms = ["{name: steps}", "{name: probe, \(probe), trainable_layers: head, optimizer: lbfgs}"]
      let environment = try gpus(1, in: sandbox).merging(["SIMULATED_BFLOAT16": gpusWithBFloat16]) { $1 }
      try run(SmallStudy.text(arms: arms, trials: 1, field), in: sandbox, environment)
      #expect(try sandbox.column("training_precision") == ["size-steps-00": expected, "size-probe-00": "float32"])
      #expect(try Set(sandbox.column("worker_device").values) == [field == "device: cpu" ? "CPU" : "simulated GPU 0"])
    }

    @Test(.needsSimulatedGPU) func `head on stored features is trained in Float32`() throws {
      let sandbox = try StudySandbox()
      try run(
        SmallStudy.text(arms: ["{name: a, trainable_layers: head}"], trials: 1), in: sandbox, gpus(1, in: sandbox))
      #expect(try sandbox.column("training_precision") == ["size-a-00": "float32"])
    }

    @Test(.needsSimulatedGPU) func `GPU that fails the check of mixed precision trains in Float32`() throws {
      let sandbox = try StudySandbox()
      let environment = try gpus(1, in: sandbox).merging(["SIMULATED_BFLOAT16_FAULT": "1"]) { $1 }
      try run(SmallStudy.text(arms: ["{name: a}"], trials: 1), in: sandbox, environment)
      #expect(try sandbox.column("training_precision") == ["size-a-00": "float32"])
      #expect(try sandbox.column("worker_device") == ["size-a-00": "simulated GPU 0"])
    }

    @Test func `PyTorch's CPU trains in mixed precision if it has the instructions`() throws {
      let sandbox = try StudySandbox()
      let options = ["--workers", "1", "--device", "torch-cpu", "--python", try #require(pythonWithPyTorch).path]
      try run(SmallStudy.text(arms: ["{name: a}"], trials: 1), in: sandbox, [:], options)
      #expect(try sandbox.column("training_precision") == ["size-a-00": Processor.hasBFloat16 ? "mixed" : "float32"])
    }

    @Test(.needsSimulatedGPU, arguments: ["auto", "gpu"])
    func `new arm gets the precision of its pairs, although another GPU is idle`(device: String) throws {
      let sandbox = try StudySandbox()
      try run(SmallStudy.text(arms: ["{name: a}"], trials: 6, "device: \(device)"), in: sandbox, gpus(1, in: sandbox))
      try run(SmallStudy.text(trials: 6, "device: \(device)"), in: sandbox, gpus(2, in: sandbox))
      #expect(try Array(sandbox.column("training_precision").values) == Array(repeating: "mixed", count: 12))
    }

    @Test(.needsSimulatedGPU) func `trial that resumes on the CPU has both precisions, and the report warns`() throws {
      let sandbox = try StudySandbox()
      try sandbox.write(TinyStudy.text.replacing("epochs: 3", with: "epochs: 20") + "device: any\n", to: "study.yaml")
      let first = try sandbox.start(Self.arguments + ["--trials", "1"], environment: gpus(1, in: sandbox))
      let worker = try WorkerProcess.pausedWhileTraining(first, sandbox)
      for process in [first.identifier, worker.identifier] {
        kill(process, SIGKILL)
      }
      try first.waitForExit()
      try sandbox.succeed(Self.arguments + ["--trials", "1", "--device", "cpu"])
      #expect(try sandbox.column("training_precision")[worker.trial] == "float32+mixed")
      #expect(sandbox.text("output/report.html").contains("different precisions in training"))
    }

    @Test(.needsSimulatedGPU) func `study of version 5 grows in Float32`() throws {
      let sandbox = try Fixture.comparison.sandbox(of: .version5)
      let grown = sandbox.text("study.yaml").replacing("trials_per_arm: 3", with: "trials_per_arm: 4")
      try run(grown, in: sandbox, gpus(1, in: sandbox), ["--device", "gpu"])
      #expect(try sandbox.column("worker_device").values.count { $0 == "simulated GPU 0" } == 2)
      #expect(try Set(sandbox.column("training_precision").values) == ["float32"])
    }
  }

  /// Devices that cannot be used.
  @Suite struct DeviceErrorTests {
    /// Also on machines with a GPU, since there is no PyTorch.
    @Test func `missing GPU is an error if one is required`() throws {
      let sandbox = try StudySandbox()
      let run = try sandbox.run("run", "tiny.yaml", "--device", "gpu", "--python", "no-such-python")
      try expectSingleLineError(run, ["device gpu: ", "GPU"])
    }

    @Test func `option that contradicts the study file is an error`() throws {
      let sandbox = try StudySandbox()
      try sandbox.write(TinyStudy.text + "device: cpu\n", to: "cpu.yaml")
      let run = try sandbox.run("run", "cpu.yaml", "--device", "gpu")
      try expectSingleLineError(run, ["--device gpu", "`device: cpu`"])
    }
  }
}
