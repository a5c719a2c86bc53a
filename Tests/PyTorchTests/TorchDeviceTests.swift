import Files
import Foundation
import Kernels
import PyTorch
import TestKit
import Testing

/// What the tests of the engine (`DeviceTrait`) do not cover: errors, datasets, and windows that PyTorch does not
/// support directly.
@Suite(.integration(if: TestDevice.installation != nil, "needs PyTorch"))
struct TorchDeviceTests {
  private let device: TorchDevice

  init() throws {
    device = try #require(try TestDevice.torch())
  }

  private func buffer(_ values: [Float]) -> Buffer {
    device.run { Buffer(values).onDefaultDevice }
  }

  private func sequence(_ count: Int) -> [Float] {
    (0..<count).map { Float(($0 * 7919) % 101) / 101 - 0.5 }
  }

  @Test(arguments: ["CuDNN", "CuBLAS"]) func `products on GPUs do not use TF32`(name: String) throws {
    let directory = try #require(TestDevice.installation).libraryDirectory
    // Within `#require`, the pointers to the texts would dangle.
    let handle = dlopen("\(directory)/libtorch.so", RTLD_NOW)
    let library = try #require(handle)
    let getter = name == "CuDNN" ? "14allowTF32CuDNNESt8optionalINS_9Float32OpEE" : "15allowTF32CuBLASEv"
    let names = [
      "_ZN2at13globalContextEv", "_ZNK2at7Context\(getter)", "_ZN2at7Context\(12 + name.count)setAllowTF32\(name)Eb",
    ]
    let symbols = names.compactMap { (name: String) in dlsym(library, name) }
    try #require(symbols.count == 3)
    let context = unsafeBitCast(symbols[0], to: (@convention(c) () -> UnsafeMutableRawPointer).self)()
    // As in NVIDIA's images.
    unsafeBitCast(symbols[2], to: (@convention(c) (UnsafeMutableRawPointer, Bool) -> Void).self)(context, true)
    _ = try TestDevice.torch()
    // The second argument is an empty `std::optional`.
    let allowsTF32 = unsafeBitCast(symbols[1], to: (@convention(c) (UnsafeMutableRawPointer, Int) -> Bool).self)
    let isAllowed = allowsTF32(context, 0)
    #expect(!isAllowed)
  }

  @Test func `values return unchanged`() throws {
    let values: [Float] = [0, -0.0, 1.5, .infinity, .leastNonzeroMagnitude]
    let copy = buffer(values)
    #expect(copy.deviceMemory != nil && copy.array == values && copy[2] == 1.5)
    #expect(Buffer(copying: copy).deviceMemory == nil)
    #expect(buffer([]).array == [])
    try device.throwPendingError()
  }

  /// Later operations have no effect, and their results are not numbers, so that nothing wrong can be used.
  @Test(.disabled(if: TestDevice.isGPU, "CUDA would reject all further calls of this process"))
  func `error is reported once`() throws {
    let element = device.gather(
      buffer([1, 2, 3]), at: device.indices(copying: [5]), in: IndexedAxis(size: 3), count: 1)
    let values = device.apply(.relu, to: element).array
    #expect(values.count == 1 && values.allSatisfy(\.isNaN))
    let error = #expect(throws: DeviceError.self) { try device.throwPendingError() }
    #expect(error?.description.contains("index") == true, "\(error?.description ?? "")")
    try device.throwPendingError()
  }

  @Test func `allocation beyond the memory is reported as such`() throws {
    _ = device.buffer(repeating: 0, count: 1 << 50)
    let error = #expect(throws: DeviceError.self) { try device.throwPendingError() }
    guard case .outOfMemory = error else {
      Issue.record("expected an error about memory, found \(String(describing: error))")
      return
    }
  }

  @Test func `only reading counts as synchronization`() {
    let before = device.statistics
    let x = buffer([1, 2, 3])
    let y = ElementWise.relu(ElementWise.add(x, x))
    #expect((device.statistics - before).synchronizations == 0)
    #expect(y.array == [2, 4, 6])
    let usage = device.statistics - before
    #expect(usage.synchronizations == 1 && usage.uploads == 1 && usage.operators >= 2)
  }

  /// An operand in main memory is copied to the device of the other one.
  @Test func `operands may be in different memory`() throws {
    let sum = ElementWise.add(Buffer([1, 2]), buffer([10, 20]))
    #expect(sum.deviceMemory != nil && sum.array == [11, 22])
    try device.throwPendingError()
  }

  /// TensorFlow's `SAME` padding has one more pixel after the image than before it.
  @Test(arguments: [
    Window(
      rows: .init(3, stride: 2, paddingAfter: 1), columns: .init(3, stride: 2, paddingBefore: 1, paddingAfter: 2)),
    Window(2, stride: 1, padding: 1), Window(3, stride: 2, padding: 1),
  ])
  func `any padding gives the results of the CPU`(window: Window) throws {
    let size = (batch: 2, height: 6, width: 7, channels: 3)
    let shape = ConvolutionShape(
      batch: size.batch, height: size.height, width: size.width, inputChannels: size.channels, outputChannels: 4,
      window: window)
    let x = sequence(shape.inputCount)
    let weights = sequence(shape.weightCount)
    let cotangent = sequence(shape.outputCount)

    func results(_ buffer: ([Float]) -> Buffer) -> [[Float]] {
      let x = buffer(x)
      let weights = buffer(weights)
      let cotangent = buffer(cotangent)
      let gradients = ConvolutionDispatch.gradients(
        input: x, weights: weights, cotangent: cotangent, poolingIndices: nil, shape: shape)
      let pooling = PoolingShape(
        batch: size.batch, height: size.height, width: size.width, channels: size.channels, window: window)
      let (values, indices) = MaxPooling.maximum(x, shape: pooling, scale: buffer([1, -1, 0.5]))
      return [
        ConvolutionDispatch.forward(input: x, weights: weights, shape: shape), gradients.input, gradients.weights,
        values, MaxPooling.gather(x, indices), MaxPooling.scatter(values, indices),
      ].map { $0?.array ?? [] }
    }

    for (index, pair) in zip(results(Buffer.init(_:)), results(buffer)).enumerated() {
      #expect(relativeError(pair.1, pair.0.map(Double.init)) < 1e-5, "result \(index)")
    }
    try device.throwPendingError()
  }

  /// The gradient of ReLU is the one call that does not pass the C interface.
  @Test func `error in a call of C++ is reported with its text`() throws {
    _ = device.apply(.selectWherePositive, to: device.elements(of: Self.huge, in: buffer([1])), buffer([1]))
    let error = #expect(throws: DeviceError.self) { try device.throwPendingError() }
    guard case .outOfMemory = error else {
      Issue.record("expected an error about memory, found \(String(describing: error))")
      return
    }
  }

  private static let huge = StridedView(sizes: [1 << 50, 1], strides: [0, 0])

  @Test func `bfloat16 keeps 8 bits, and operands of both formats give Float32`() throws {
    let x = buffer([1 + 0x1p-7, 1 + 0x1p-9, -3, 257])
    let rounded = x.converted(to: .bfloat16)
    #expect(rounded.format == .bfloat16 && rounded.array == [1 + 0x1p-7, 1, -3, 256])
    let product = DenseProduct.multiply(
      rounded, isTransposed: false, buffer([0, 1, 0, 1]), isTransposed: false, rows: 1, columns: 1, inner: 4)
    #expect(product.format == .float32 && product.array == [257])
    #expect(PerChannel.sum(rounded, channels: 2).array == [0x1p-7 - 2, 257])
    #expect(ElementWise.add(rounded, rounded).format == .bfloat16 && ElementWise.add(rounded, x)[3] == 513)
    try device.throwPendingError()
  }

  @Test(arguments: [Float.greatestFiniteMagnitude, .infinity, -.infinity, .nan])
  func `one value among several buffers decides whether they are finite`(value: Float) {
    let buffers = [buffer([.greatestFiniteMagnitude, 2]), buffer([3, value, 4])]
    #expect(buffers.areFinite == value.isFinite && buffers[1].isFinite == value.isFinite)
  }

  /// Adam updates moments in place unless something else refers to them.
  @Test func `shared moments are not overwritten`() throws {
    let held = buffer([1, 2])
    let step = AdamStep(number: 3, learningRate: 0.1, beta1: 0.9, beta2: 0.999, epsilon: 1e-8)
    let parameter = buffer([5, 6])
    var all = [
      AdamStep.Operands(
        parameter: parameter, gradient: buffer([1, -1]), firstMoment: held, secondMoment: buffer([3, 4]))
    ]
    step.update(&all)
    #expect(held.array == [1, 2] && parameter.array == [5, 6])
    #expect(all[0].parameter.array != [5, 6] && all[0].firstMoment.array != [1, 2])
    try device.throwPendingError()
  }
}

/// The reasons why PyTorch cannot be used.
@Suite struct TorchInstallationTests {
  @Test func `missing interpreter is named`() {
    let error = #expect(throws: HeatsweepError.self) { try TorchInstallation(python: "no-such-python") }
    #expect(error?.description.contains("no-such-python") == true)
  }

  @Test func `interpreter without PyTorch is named with its error`() {
    // Isolated from the active environment, and without its packages.
    let error = #expect(throws: HeatsweepError.self) { try TorchInstallation(python: "/bin/false") }
    #expect(error?.description == "/bin/false cannot import PyTorch: no answer")
  }

  @Test func `missing library is named`() throws {
    let installation = TorchInstallation(version: "2.10", libraryDirectory: "/no/such/directory")
    let error = #expect(throws: HeatsweepError.self) { try TorchDevice(installation, .cpu) }
    #expect(error?.description.contains("/no/such/directory/libtorch.so") == true)
  }
}

/// Why a GPU cannot be used, on a machine with the device file of one.
@Suite(.enabled(if: Python.withModules() != nil, "Python is not installed")) struct GPUSearchTests {
  /// A module `torch` without a usable GPU.
  private static func module(error: String) -> String {
    """
    __version__ = "2.16.0+cu132"
    class accelerator:
      type = "cuda"
      current_accelerator = lambda: accelerator
      device_count = lambda: 0
    def ones(size, device): raise RuntimeError('''\(error)''')
    """
  }

  /// - Parameter module: the source code of the module `torch`. Its errors are those of PyTorch and Python.
  @Test(arguments: [
    (
      "raise ModuleNotFoundError(\"No module named 'torch'\")",
      "cannot import PyTorch: ModuleNotFoundError: No module named 'torch'", "pip install"
    ),
    (
      "raise ImportError('libcudnn.so.9: cannot open shared object file: No such file or directory')",
      "cannot import PyTorch: ImportError: libcudnn.so.9: cannot open shared object file: No such file or directory",
      "pip install"
    ), ("__version__ = '2.4.1+cu121'", "PyTorch 2.4.1+cu121 is too old", "pip install"),
    ("__version__ = '2.9.1+cu128'", "PyTorch 2.9.1+cu128 is too old", "2.10 or newer"),
    (
      """
      __version__ = "2.16.0+cpu"
      class accelerator:
        current_accelerator = lambda: None
      """, "PyTorch 2.16.0+cpu was built without support for GPUs", "https://pytorch.org"
    ),
    (
      module(
        error: """
          The NVIDIA driver on your system is too old (found version 12020). Please update your GPU driver by \
          downloading and installing a new version from the URL: http://www.nvidia.com/Download/index.aspx
          """), "cannot use it: The NVIDIA driver on your system is too old (found version 12020)", "update the driver"
    ),
    (
      module(
        error: """
          CUDA error: no kernel image is available for execution on the device
          CUDA kernel errors might be asynchronously reported at some other API call
          """), "cannot use it: CUDA error: no kernel image is available for execution on the device",
      "https://pytorch.org"
    ),
    (module(error: "No CUDA GPUs are available"), "No CUDA GPUs are available", "CUDA_VISIBLE_DEVICES"),
  ])
  func `reason is a single line with a fix`(module: String, reason: String, fix: String) throws {
    let directory = FileManager.default.temporaryDirectory.appending(path: "gpu-\(UUID().uuidString)")
    defer { try? FileManager.default.removeItem(at: directory) }
    try FileManager.default.createDirectory(at: directory, withIntermediateDirectories: true)
    let interpreter = directory.appending(path: "python")
    let python = try #require(Python.withModules()).path
    for (name, text) in [
      ("nvidia0", ""), ("torch.py", module),
      ("script", "#!/bin/sh\nPYTHONPATH='\(directory.path)' exec '\(python)' \"$@\"\n"),
    ] {
      try Data(text.utf8).write(to: directory.appending(path: name))
    }
    // Copied by another process: a file that this one has written may still be open in a process of another test, and
    // cannot be executed then.
    let copy = try Process.run(
      URL(filePath: "/usr/bin/install"), arguments: [directory.appending(path: "script").path, interpreter.path])
    copy.waitUntilExit()
    let failure = #expect(throws: GPUProbe.Failure.self) {
      try GPUProbe.run(python: interpreter.path, environment: ["HEATSWEEP_DEVICES": directory.path])
    }
    let description = failure?.description ?? ""
    #expect(description.hasPrefix("a GPU was found, but ") && description.hasSuffix(reason), "\(description)")
    #expect(failure?.fix?.contains(fix) == true)
  }
}
