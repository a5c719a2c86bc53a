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

  @Test(arguments: [
    "CUDA out of memory", "CUDA error: CUBLAS_STATUS_ALLOC_FAILED when calling `cublasCreate(handle)`",
    "GET was unable to find an engine to execute this computation",
    "cuDNN error: CUDNN_STATUS_INTERNAL_ERROR_DEVICE_ALLOCATION_FAILED",
  ])
  func `exhausted memory is an error until some is freed`(message: String) throws {
    try gpu.setMemoryError(message)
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

  @Test func `constants and weights are not cached after an error`() throws {
    let shape = ConvolutionShape(batch: 1, height: 1, width: 1, inputChannels: 2, outputChannels: 2)
    let x = device.buffer(repeating: 1, count: shape.inputCount)
    let weights = device.buffer(repeating: 3, count: shape.weightCount)

    func compute() -> [Float] {
      device.apply(.power(2), to: device.convolution(x, weights: weights, bias: nil, shape: shape)).array
    }

    gpu.stopWorking()
    _ = compute()
    #expect(throws: DeviceError.self) { try device.throwPendingError() }
    gpu.resumeWorking()
    #expect(compute() == [36, 36])
    try device.throwPendingError()
  }

  @Test func `failed read gives NaN`() throws {
    let memory = try #require(device.buffer(repeating: 1, count: 1).deviceMemory)
    gpu.stopWorking()
    var value: Float = 0
    withUnsafeMutableBytes(of: &value) { memory.copy(to: $0) }
    #expect(value.isNaN)
    #expect(throws: DeviceError.self) { try device.throwPendingError() }
  }

  @Test func `each use of an invalid tensor is an error, and so is reading its result`() throws {
    let valid = device.buffer(repeating: 1, count: 4)
    gpu.stopWorking()
    let invalid = device.buffer(repeating: 1, count: 4)
    #expect(throws: DeviceError.self) { try device.throwPendingError() }
    gpu.resumeWorking()
    var all = [AdamStep.Operands(parameter: valid, gradient: invalid, firstMoment: valid, secondMoment: valid)]
    let view = StridedView(contiguous: [2, 2]).transposed([1, 0])
    let step = AdamStep(number: 1, learningRate: 0.1, beta1: 0.9, beta2: 0.999, epsilon: 1e-8)
    let uses: [() -> Buffer] = [
      { device.apply(.relu, to: invalid) },
      { device.apply(.add, to: valid, invalid) },
      { device.elements(of: view, in: invalid) },
      { device.add(invalid, to: valid, view) },
      { device.add(valid, to: invalid, view) },
      {
        device.apply(step, to: &all)
        return all[0].parameter
      },
      { device.apply(.relu, to: all[0].firstMoment) },
    ]
    for (index, use) in uses.enumerated() {
      let result = use()
      #expect(throws: DeviceError.self, "use \(index)") { try device.throwPendingError() }
      #expect(result[0].isNaN, "use \(index)")
      #expect(throws: DeviceError.self, "use \(index)") { try device.throwPendingError() }
    }
  }

  @Test func `weights are uploaded once, unless that fails`() throws {
    let weights = Buffer([1, 2])
    gpu.stopWorking()
    #expect(throws: DeviceError.self) { try device.run { try checkingDevice { weights.keptOnDefaultDevice } } }
    gpu.resumeWorking()
    let copies = (0..<2).map { _ in device.run { weights.keptOnDefaultDevice } }
    #expect(copies[0] === copies[1] && copies[0].device != nil && copies[0].array == [1, 2])
  }

  @Test func `operands of different types are refused, as by CUDA`() throws {
    let x = device.buffer(repeating: 1, count: 4)
    var all = [SGDStep.Operands(parameter: x, gradient: x.converted(to: .bfloat16), velocity: nil)]
    device.apply(SGDStep(learningRate: 1, momentum: 0, weightDecay: 0), to: &all)
    #expect(throws: DeviceError.failed("on CUDA, aten::_fused_sgd_ requires operands of one type")) {
      try device.throwPendingError()
    }
  }

  @Test func `one number tells whether weights are finite`() {
    let weights = [buffer(ofSize: 1), buffer(ofSize: 2)]
    let before = gpu.counts
    #expect(weights.areFinite && (gpu.counts - before).downloadedBytes == MemoryLayout<Float>.size)
  }

  @Test func `freed memory is used again`() throws {
    let before = gpu.counts.usedMemory
    _ = buffer(ofSize: 3)
    #expect(gpu.counts.usedMemory == before)
    let requests = gpu.counts.allocations
    #expect(buffer(ofSize: 3).count == 750_000 && gpu.counts.allocations == requests)
  }
}
