import Foundation
import Kernels
import PyTorch
import TestKit
import Testing
import heatsweep_bench

@Suite struct BenchStepTests {
  @Test func `timing reports median and minimum`() throws {
    let timing = StepTiming(
      StepSettings(model: .compact, loss: .heatmap, batchSize: 16), millisecondsPerImage: [4, 1.23456, 2, 9, 3])
    let line = try jsonLine(timing)
    let object = try #require(
      try JSONSerialization.jsonObject(with: Data(line.utf8)) as? [String: any Sendable])
    #expect(object["engine"] as? String == "heatsweep")
    #expect(object["model"] as? String == "compact")
    #expect(object["loss"] as? String == "heatmap")
    #expect(object["batch_size"] as? Int == 16)
    #expect(object["threads"] as? Int == 1)
    #expect(object["ms_per_image_median"] as? Double == 3)
    #expect(object["ms_per_image_min"] as? Double == 1.235)
    #expect(try #require(object["peak_rss_mb"] as? Int) > 0)
    #expect(!line.contains("\n"))
  }

  @Test(arguments: [
    (["--threads", "2000"], "--threads: expected a number from 1 to 1024, found 2000"),
    (["--threads", "0"], "--threads: expected a number from 1 to 1024, found 0"),
    (["--batch-size", "0"], "--batch-size: expected a number from 1 to 1024, found 0"),
    (
      ["--batch-size", "9223372036854775807"],
      "--batch-size: expected a number from 1 to 1024, found 9223372036854775807"
    ),
    (["--steps=-1"], "--steps: expected a number from 1 to 100000, found -1"),
  ])
  func `value out of range is a one-line error`(arguments: [String], message: String) throws {
    let command = try BenchStepCommand.parse(arguments)
    let error = #expect(throws: (any Error).self) { try command.run() }
    #expect(error.map { "\($0)" } == message)
  }

  @Test(arguments: [["--model", "resnet"], ["--loss", "mse"], ["--batch-size", "many"]])
  func `invalid value is rejected`(arguments: [String]) {
    #expect(throws: (any Error).self) { try BenchStepCommand.parse(arguments) }
  }

  @Test(arguments: [["--images", "32"], ["--rounds", "2"], ["tiny.yaml", "--workers", "2"]])
  func `options of the other mode are rejected`(arguments: [String]) {
    #expect(throws: (any Error).self) { try BenchSweepCommand.parse(arguments) }
  }
}

@Suite(.onAllDevices) struct BenchTrainingTests {
  @Test(arguments: BenchLoss.all) func `loss decreases over several steps`(loss: BenchLoss) {
    var step = BenchStep(StepSettings(model: .compact, loss: loss, batchSize: 2), seed: 1)
    let losses = (0..<6).map { _ in step.run() }
    #expect(losses.allSatisfy { $0.isFinite && $0 > 0 })
    #expect(losses[5] < losses[0])
  }
}

@Suite(.integration(if: TestDevice.installation != nil, "needs PyTorch"), .needsSimulatedGPU)
struct BenchGPUTests {
  /// A GPU has to wait for the CPU each time that something else is read, and each time that it needs more memory.
  @Test(arguments: BenchLoss.all)
  func `steps read only the loss from a GPU, and free their memory`(loss: BenchLoss) throws {
    let gpu = try SimulatedGPU()
    try gpu.device.run {
      var step = BenchStep(StepSettings(model: .compact, loss: loss, batchSize: 2), seed: 1)
      // These create constants and the state of the optimizer.
      for _ in 0..<2 {
        step.run()
      }
      let before = gpu.counts
      let statistics = gpu.device.statistics
      let stepCount = 3
      for _ in 0..<stepCount {
        step.run()
      }
      let usage = gpu.counts - before
      #expect(usage.downloads == stepCount && usage.uploads <= 3 * stepCount)
      #expect(usage.allocations == 0)
      // The number of each step remains as a constant.
      #expect(usage.usedMemory == stepCount * MemoryLayout<Float>.size)
      // What `scripts/bench --device gpu` prints.
      let printed = gpu.device.statistics - statistics
      #expect(printed.synchronizations == usage.downloads && printed.uploads == usage.uploads)
      try gpu.device.throwPendingError()
    }
  }

  /// The CPU needs more time to call a small operator than a GPU to compute it. Without a special case for batch
  /// normalization, there were 1,430.
  @Test func `step of ResNet-18 calls few operators`() throws {
    let gpu = try SimulatedGPU()
    let model = try #require(BenchModel(argument: "resnet18"))
    try gpu.device.run {
      var step = BenchStep(StepSettings(model: model, loss: .cce, batchSize: 1), seed: 1)
      step.run()
      let before = gpu.counts
      step.run()
      #expect((gpu.counts - before).operators <= 700)
      try gpu.device.throwPendingError()
    }
  }
}
