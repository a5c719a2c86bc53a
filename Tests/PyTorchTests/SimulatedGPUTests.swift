import Kernels
import PyTorch
import TestKit
import Testing

/// Problems that only GPUs have.
@Suite(.integration(if: TestDevice.installation != nil, "needs PyTorch"), .needsSimulatedGPU)
struct SimulatedGPUTests {
  private let gpu: SimulatedGPU

  private var device: TorchDevice { gpu.device }

  init() throws {
    gpu = try SimulatedGPU()
  }

  /// In MB.
  private func buffer(ofSize size: Int) -> Buffer {
    device.buffer(repeating: 1, count: size * 250_000)
  }

  @Test func `exhausted memory is an error until some is freed`() throws {
    gpu.limitMemory(to: 100_000_000)
    var buffers = [buffer(ofSize: 40), buffer(ofSize: 40)]
    try device.throwPendingError()
    _ = buffer(ofSize: 50)
    let error = #expect(throws: DeviceError.self) { try device.throwPendingError() }
    guard case .outOfMemory = error else {
      Issue.record("expected an error about memory, found \(String(describing: error))")
      return
    }
    buffers.removeLast()
    #expect(buffer(ofSize: 50)[0] == 1)
    try device.throwPendingError()
  }

  @Test func `GPU that has stopped working is recognized`() throws {
    try device.check()
    gpu.stopWorking()
    _ = buffer(ofSize: 1)
    #expect(throws: DeviceError.failed("CUDA error: unspecified launch failure")) { try device.throwPendingError() }
    #expect(throws: DeviceError.self) { try device.check() }
  }

  @Test func `freed memory is used again`() throws {
    let before = gpu.counts.usedMemory
    _ = buffer(ofSize: 3)
    #expect(gpu.counts.usedMemory == before)
    let requests = gpu.counts.allocations
    #expect(buffer(ofSize: 3).count == 750_000 && gpu.counts.allocations == requests)
  }
}
