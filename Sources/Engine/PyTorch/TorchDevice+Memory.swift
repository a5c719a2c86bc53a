import Kernels

// Creating, viewing and copying tensors.

extension TorchDevice {
  /// An uninitialized tensor; contiguous if `strides` is `nil`.
  func empty(_ sizes: [Int], strides: [Int]? = nil, _ type: ElementType = .float32) -> TorchTensor {
    var handle: TensorHandle?
    let status = library.emptyStrided(
      Int64(sizes.count), sizes.map(Int64.init), (strides ?? Shape(sizes).strides).map(Int64.init),
      library.elementTypes[type]!, library.deviceTypes[self.type]!, Int32(index), &handle)
    if status != 0 { record(library.errorMessage) }
    return TorchTensor(handle, on: self, sizes: sizes, strides: strides, type)
  }

  /// A tensor on memory that must outlive it.
  private func tensor(on memory: UnsafeMutableRawPointer, count: Int, _ type: ElementType) -> TorchTensor {
    var handle: TensorHandle?
    _ = library.fromMemory(
      memory, 1, [Int64(count)], [1], 0, library.elementTypes[type]!, library.deviceTypes[.cpu]!, 0, &handle)
    return TorchTensor(handle, on: self, sizes: [count], type)
  }

  /// PyTorch never frees pinned memory, so that it is not for the inputs of a whole dataset.
  private static let maxPinnedSize = 256 << 20

  func upload(_ bytes: UnsafeRawBufferPointer, count: Int, _ type: ElementType) -> TorchTensor {
    let target = empty([count], type)
    guard let address = bytes.baseAddress, count > 0 else { return target }
    self.count(\.uploads)
    var source = tensor(on: UnsafeMutableRawPointer(mutating: address), count: count, type)
    // A copy from other memory waits for all earlier operators. PyTorch reuses pinned memory only after the copy.
    let isPinned = self.type != .cpu && bytes.count <= Self.maxPinnedSize
    if isPinned { source = call("aten::_pin_memory", .tensor(source), .none, sizes: [count]) }
    return copy(source, to: target, waits: !isPinned) ? target : target.invalidated
  }

  /// Copies all elements to main memory; NaN after an error.
  func read(_ tensor: TorchTensor, to target: UnsafeMutableRawBufferPointer) {
    guard let address = target.baseAddress, tensor.count > 0 else { return }
    let source = view(contiguous(tensor.elementType == .bfloat16 ? converted(tensor) : tensor), [tensor.count])
    count(\.synchronizations)
    if !copy(source, to: self.tensor(on: address, count: tensor.count, source.elementType), waits: true) {
      // These bytes are a NaN if read as a number, and -1 if read as an index.
      target.initializeMemory(as: UInt8.self, repeating: 0xFF)
    }
  }

  /// Copies all elements, and returns whether that succeeded.
  func copy(_ source: TorchTensor, to target: TorchTensor, waits: Bool = false) -> Bool {
    guard let source = requireHandle(of: source), let target = requireHandle(of: target) else { return false }
    return run { library.copy(target, source, waits ? 0 : 1) }
  }

  /// The same memory with other sizes and strides, and a first element at another index.
  func view(_ tensor: TorchTensor, _ sizes: [Int], strides: [Int]? = nil, offset: Int = 0) -> TorchTensor {
    var handle: TensorHandle?
    if let original = requireHandle(of: tensor) {
      let status = library.view(
        original, Int64(sizes.count), sizes.map(Int64.init), (strides ?? Shape(sizes).strides).map(Int64.init),
        Int64(offset), &handle)
      if status != 0 { record(library.errorMessage) }
    }
    return TorchTensor(handle, on: self, sizes: sizes, strides: strides, tensor.elementType)
  }

  func contiguous(_ tensor: TorchTensor) -> TorchTensor {
    tensor.isContiguous ? tensor : copy(tensor, strides: nil)
  }

  func copy(_ tensor: TorchTensor, strides: [Int]?) -> TorchTensor {
    let target = empty(tensor.sizes, strides: strides, tensor.elementType)
    return copy(tensor, to: target) ? target : target.invalidated
  }

  /// Returns the elements that a view selects, which are copied only if the strides of the tensor require that.
  func elements(of view: StridedView, in x: TorchTensor) -> TorchTensor {
    guard !x.isContiguous, let composed = view.composed(with: StridedView(sizes: x.sizes, strides: x.strides)) else {
      return self.view(contiguous(x), view.sizes, strides: view.strides, offset: view.offset)
    }
    return self.view(x, view.sizes, strides: composed.strides, offset: composed.offset)
  }

  func reshaped(_ x: TorchTensor, _ sizes: [Int]) -> TorchTensor {
    x.sizes == sizes ? x : elements(of: StridedView(contiguous: sizes), in: x)
  }

  func converted(_ x: TorchTensor, to type: ElementType = .float32) -> TorchTensor {
    guard x.elementType != type else { return x }
    // The values of a broadcast tensor are converted only once.
    let distinct = view(x, zip(x.sizes, x.strides).map { $1 == 0 ? 1 : $0 }, strides: x.strides)
    let copy = copies(of: [distinct], as: type)[0]
    return view(copy, x.sizes, strides: zip(x.strides, copy.strides).map { $0 == 0 ? 0 : $1 })
  }

  /// Returns the operands of an operator that needs them in one format: Float32, unless all have another one.
  func promoted(_ operands: TorchTensor...) -> [TorchTensor] {
    operands.allSatisfy { $0.elementType == operands[0].elementType } ? operands : operands.map { converted($0) }
  }

  /// Copies tensors with one operator. Dense ones keep their order in memory.
  func copies(of tensors: [TorchTensor], as type: ElementType) -> [TorchTensor] {
    let targets = tensors.map { empty($0.sizes, strides: $0.isDense ? $0.strides : nil, type) }
    let hasSucceeded =
      tensors.count == 1
      ? copy(tensors[0], to: targets[0])
      : callInPlace("aten::_foreach_copy_", .tensors(targets), .tensors(tensors), .bool(false))
    return hasSucceeded ? targets : targets.map(\.invalidated)
  }

  /// The tensor of a result whose strides and type PyTorch has chosen.
  func tensor(_ handle: TensorHandle?, _ sizes: [Int]) -> TorchTensor {
    var strides: UnsafePointer<Int64>?
    var code: Int32 = 0
    guard let handle, library.strides(handle, &strides) == 0, library.elementType(handle, &code) == 0,
      let type = library.elementTypes.first(where: { $0.value == code })?.key
    else { return TorchTensor(handle, on: self, sizes: sizes) }
    let known = strides.map { strides in sizes.indices.map { Int(strides[$0]) } }
    return TorchTensor(handle, on: self, sizes: sizes, strides: known, type)
  }

  /// The tensor of a result that is only passed to another operator, or not needed.
  func opaque(_ handle: TensorHandle?) -> Argument {
    .tensor(TorchTensor(handle, on: self, sizes: []))
  }

  /// A number in main memory. Arithmetic operators pass it to their kernels as an argument, and do not round it.
  func scalar(_ value: Float) -> TorchTensor {
    var handle: TensorHandle?
    _ = library.scalar(value, &handle)
    return TorchTensor(handle, on: self, sizes: [])
  }

  func filled(_ value: Float, _ sizes: [Int]) -> TorchTensor {
    let tensor = empty(sizes)
    guard let handle = tensor.handle else { return tensor }
    return run { library.fill(handle, Double(value)) } ? tensor : tensor.invalidated
  }

  /// A buffer in main memory is copied to this device.
  func tensor(of buffer: Buffer) -> TorchTensor {
    guard let memory = buffer.deviceMemory else {
      return buffer.withBytes { upload($0, count: buffer.count, .float32) }
    }
    return tensor(of: memory)
  }

  func tensor(of memory: any DeviceMemory) -> TorchTensor {
    guard let tensor = memory as? TorchTensor, tensor.torch.type == type, tensor.torch.index == index else {
      preconditionFailure("the operands of an operation are on different devices")
    }
    return tensor
  }

  func buffer(_ tensor: TorchTensor) -> Buffer {
    Buffer(tensor, count: tensor.count)
  }

  func delete(_ handle: TensorHandle?) {
    if let handle { _ = library.deleteTensor(handle) }
  }

  package func buffer(copying values: UnsafeBufferPointer<Float>) -> Buffer {
    buffer(upload(UnsafeRawBufferPointer(values), count: values.count, .float32))
  }

  package func buffer(dividing values: UnsafeBufferPointer<UInt8>, by divisor: Float) -> Buffer {
    let bytes = upload(UnsafeRawBufferPointer(values), count: values.count, .uint8)
    // With a `scalar`, PyTorch would multiply by the reciprocal, which rounds differently.
    return buffer(call("aten::div", overload: "Tensor", .tensor(bytes), .tensor(constant(divisor)), sizes: bytes.sizes))
  }

  package func buffer(repeating value: Float, count: Int) -> Buffer {
    buffer(filled(value, [count]))
  }

  package func copies(of buffers: [Buffer], as format: FloatFormat) -> [Buffer] {
    let tensors = buffers.map(tensor(of:))
    if tensors.count == 1, tensors[0].format != format { return [buffer(converted(tensors[0], to: .init(format)))] }
    return copies(of: tensors, as: ElementType(format)).map(buffer)
  }

  package func indices(copying values: [Int]) -> any DeviceMemory {
    values.withUnsafeBytes { upload($0, count: values.count, .int64) }
  }
}
