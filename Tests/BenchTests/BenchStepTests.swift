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
      #expect(usage.usedMemory == 0 && usage.pageableUploads == 0)
      // What `heatsweep-bench step` prints.
      let printed = gpu.device.statistics - statistics
      #expect(printed.synchronizations == usage.downloads && printed.uploads == usage.uploads)
      try gpu.device.throwPendingError()
    }
  }

  /// A step of plain PyTorch with 32 images, from `scripts/golden/step_costs.py`.
  struct Cost: Decodable, Sendable {
    let model: String
    let hasHeatmap: Bool
    let isMixed: Bool
    let operators: Double
    let bytes: Double

    /// Unless the tests are thorough, each network has both losses and both precisions once.
    static func all() throws -> [Cost] {
      let file = try goldenFile("step_costs.json", in: .module)
      let costs = try JSONDecoder().decode([Cost].self, from: Data(contentsOf: file))
      return costs.filter { isThorough || $0.model == "resnet18" || $0.hasHeatmap == $0.isMixed }
    }
  }

  /// The bytes are linear in the number of images, so that small batches give those of a large one.
  @Test(arguments: try Cost.all()) func `step needs little more than that of PyTorch`(peer: Cost) throws {
    let gpu = try SimulatedGPU()
    let model = try #require(BenchModel(argument: peer.model))
    let usages = try [2, 3].map { batchSize in
      var settings = StepSettings(model: model, loss: peer.hasHeatmap ? .paper : .cce, batchSize: batchSize)
      settings.usesMixedPrecision = peer.isMixed
      return try gpu.device.run {
        var step = BenchStep(settings, seed: 1)
        step.run()
        let before = gpu.counts
        try checkingDevice { _ = step.run() }
        return gpu.counts - before
      }
    }
    let bytes = Double(usages[0].bytes + 30 * (usages[1].bytes - usages[0].bytes))
    #expect(Double(usages[0].operators) <= 1.15 * peer.operators && bytes <= 1.15 * peer.bytes)
    #expect(usages[0].downloads == 1 && usages[0].uploads <= 4 && usages[0].pageableUploads == 0)
  }

  /// Each loss, with all its second derivatives.
  @Test(arguments: BenchLoss.all) func `mixed precision rounds, and trains as Float32 does`(loss: BenchLoss) throws {
    let gpu = try SimulatedGPU()
    let losses = try [false, true].map { isMixed in
      var settings = StepSettings(model: .compact, loss: loss, batchSize: 4)
      settings.usesMixedPrecision = isMixed
      return try gpu.device.run {
        var step = BenchStep(settings, seed: 1)
        return try checkingDevice { (0..<6).map { _ in step.run() } }
      }
    }
    #expect(losses[0] != losses[1] && losses[1][5] < losses[1][0])
    #expect(zip(losses[0], losses[1]).allSatisfy { abs($0 - $1) < 0.05 * $0 }, "\(losses)")
  }
}

extension BenchLoss {
  /// Cross-entropy and the paper's loss.
  fileprivate static let paper = all.first { $0.name == "paper" }!
}
