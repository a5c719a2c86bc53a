/// A processor with its own memory, such as a GPU, that computes instead of the CPU.
///
/// Kernel functions call these methods if their operands are in the memory of a device, where the results are stored as
/// well. So code that uses kernel functions does not need to know the device. The methods may return before the device
/// has finished; only reading its memory waits for it.
///
/// Methods cannot throw. After an error, such as exhausted memory, results are undefined, and `throwPendingError`
/// throws.
package protocol Device: AnyObject, Sendable {
  /// Throws the pending error of the device, if any. It must be called before results are used.
  func throwPendingError() throws

  func buffer(copying values: UnsafeBufferPointer<Float>) -> Buffer

  func buffer(repeating value: Float, count: Int) -> Buffer

  func indices(copying values: [Int]) -> any DeviceMemory

  func apply(_ function: UnaryFunction, to x: Buffer) -> Buffer

  /// Applies a function to corresponding elements of two operands.
  /// - Parameter b: as many elements as `a`, or one element per channel (the last axis) of `a`.
  func apply(_ function: BinaryFunction, to a: Buffer, _ b: Buffer) -> Buffer

  func sum(_ x: Buffer, from: Shape, to target: Shape) -> Buffer

  /// Returns the `count` elements of x at the indices, which refer to the middle axis of outer x size x inner elements.
  func gather(_ x: Buffer, at indices: any DeviceMemory, in axis: IndexedAxis, count: Int) -> Buffer

  /// Returns a buffer of zeros to which each element of x is added at its index. This is the adjoint of `gather`.
  func scatterAdd(_ x: Buffer, at indices: any DeviceMemory, in axis: IndexedAxis) -> Buffer

  /// Returns the index of the first maximum of each row, counted from the start of that row.
  func argmax(_ x: Buffer, rowLength: Int) -> any DeviceMemory

  func concatenate(_ buffers: [Buffer], rowLengths: [Int]) -> Buffer

  func elements(of view: StridedView, in x: Buffer) -> Buffer

  /// Returns x with the values added to the elements that the view selects. The view may repeat elements only along
  /// axes with a stride of 0.
  func add(_ values: Buffer, to x: Buffer, _ view: StridedView) -> Buffer

  func softmax(_ x: Buffer, rowLength: Int) -> Buffer

  func softmaxGradient(_ cotangent: Buffer, output: Buffer, rowLength: Int) -> Buffer

  func standardize(_ x: Buffer, rowLength: Int, epsilon: Float) -> Buffer

  func standardizeGradient(_ cotangent: Buffer, x: Buffer, rowLength: Int, epsilon: Float) -> Buffer

  /// Returns x * scale + offset, with one scale and one offset per channel.
  func channelAffine(_ x: Buffer, scale: Buffer, offset: Buffer) -> Buffer

  /// Returns the gradients with respect to the operands of `channelAffine`: cotangent * scale, and per channel the sums
  /// of cotangent * x and of the cotangent.
  /// - Parameter scale: `nil` if the gradient with respect to x is not needed.
  func channelAffineGradient(
    _ cotangent: Buffer, x: Buffer, scale: Buffer?, channels: Int
  ) -> (x: Buffer?, scale: Buffer, offset: Buffer)

  /// Applies batch normalization: (x - mean) / sqrt(variance + epsilon) * scale + shift, per channel.
  func normalize(
    _ x: Buffer, mean: Buffer, variance: Buffer, scale: Buffer, shift: Buffer, epsilon: Float
  ) -> Buffer

  /// Returns the gradients of `normalize` with respect to x, scale and shift, given that the mean and the variance were
  /// computed from x.
  func normalizationGradient(
    _ cotangent: Buffer, x: Buffer, mean: Buffer, variance: Buffer, scale: Buffer, epsilon: Float
  ) -> (x: Buffer, scale: Buffer, shift: Buffer)

  /// Returns the mean and the variance of each channel over all pixels.
  func channelMoments(_ x: Buffer, channels: Int) -> (mean: Buffer, variance: Buffer)

  /// Returns the maximum of each window and its index, like `MaxPooling.maximum`. Here, an index counts the pixels of
  /// the whole image in reading order, not those of the window.
  func maximum(_ input: Buffer, _ shape: PoolingShape) -> (values: Buffer, indices: any DeviceMemory)

  func matrixProduct(
    _ a: Buffer, isTransposed aTransposed: Bool, _ b: Buffer, isTransposed bTransposed: Bool, batch: Int, rows: Int,
    columns: Int, inner: Int
  ) -> Buffer

  /// Returns the convolution of the input, plus a bias per output channel unless it is `nil`.
  func convolution(_ input: Buffer, weights: Buffer, bias: Buffer?, shape: ConvolutionShape) -> Buffer

  /// Returns the gradients of a convolution with respect to its input and its weights. Each gradient is computed only
  /// if the other operand is given, and at least one operand must be given.
  func convolutionGradients(
    input: Buffer?, weights: Buffer?, cotangent: Buffer, shape: ConvolutionShape
  ) -> (input: Buffer?, weights: Buffer?)

  /// See `AdamStep.update`.
  func apply(_ step: AdamStep, to all: inout [AdamStep.Operands])
}

/// Elements in the memory of a device.
package protocol DeviceMemory: AnyObject, Sendable {
  var device: any Device { get }

  /// Whether the elements are defined, which they may not be after an error of the device.
  var isValid: Bool { get }

  /// Waits until the device has computed the elements, and copies them to `target`, which must have exactly their size.
  func copy(to target: UnsafeMutableRawBufferPointer)
}

/// An element-wise function of one operand. `ElementWise` documents the less obvious ones.
package enum UnaryFunction: Sendable {
  case exponential, logarithm, sigmoid, inverseSquareRoot, relu, gelu, errorFunction
  case power(Float)
  case affine(scale: Float, offset: Float)
  case clip(Float, Float)
  case isBetween(Float, Float)
}

/// An element-wise function of two operands.
package enum BinaryFunction: Sendable {
  case add, subtract, multiply, divide

  /// The first operand where the second one is positive, otherwise 0.
  case selectWherePositive

  /// The first operand times the derivative of GELU at the second operand.
  case geluGradient

  /// The first operand times the decay, plus the second one times 1 - decay.
  case movingAverage(decay: Float)
}

/// The middle axis of a buffer with outer x size x inner elements.
package struct IndexedAxis: Sendable {
  package let outer: Int
  package let size: Int
  package let inner: Int

  package init(outer: Int = 1, size: Int, inner: Int = 1) {
    self.outer = outer
    self.size = size
    self.inner = inner
  }

  package var count: Int { outer * size * inner }
}

/// Indices of elements in a buffer.
package enum ElementIndices: Sendable {
  case mainMemory([Int])
  case deviceMemory(any DeviceMemory, in: IndexedAxis, count: Int)

  /// Stores indices in the same memory as the buffer to which they refer: on its device, or in main memory.
  package init(_ values: [Int], for buffer: Buffer) {
    if let device = buffer.device {
      self = .deviceMemory(device.indices(copying: values), in: IndexedAxis(size: buffer.count), count: values.count)
    } else {
      self = .mainMemory(values)
    }
  }

  package var count: Int {
    switch self {
    case .mainMemory(let values): values.count
    case .deviceMemory(_, _, let count): count
    }
  }

  /// The indices in main memory. If a device has them, reading waits for that device.
  package var values: [Int] {
    switch self {
    case .mainMemory(let values): values
    case .deviceMemory(let memory, let axis, let count):
      [Int](unsafeUninitializedCapacity: count) { values, initializedCount in
        memory.copy(to: UnsafeMutableRawBufferPointer(values))
        // The device counts from the start of each row, so the offset of the row is added. The inner axis can be
        // ignored: only pooling has one, and it does not use this property.
        for index in 0..<count {
          values[index] += index / (count / axis.outer) * axis.size
        }
        initializedCount = count
      }
    }
  }
}

/// The device on which new tensors are stored.
package enum DefaultDevice {
  /// The default device of the current task; `nil` for the CPU.
  @TaskLocal package static var current: (any Device)?
}

extension Device {
  /// Calls `body` with this device as the default: new tensors are stored on it, and operations on them run on it.
  package func run<Result>(_ body: () throws -> Result) rethrows -> Result {
    try DefaultDevice.$current.withValue(self, operation: body)
  }
}

/// Calls `body` without a default device, so that new tensors are in main memory.
package func onCPU<Result>(_ body: () throws -> Result) rethrows -> Result {
  try DefaultDevice.$current.withValue(nil, operation: body)
}

/// Returns a value that may be kept, or throws the error of the device, after which the value would be undefined.
package func checkingDevice<Value>(_ compute: () throws -> Value) throws -> Value {
  let value = try compute()
  try DefaultDevice.current?.throwPendingError()
  return value
}

extension Buffer {
  /// The device that holds the elements; `nil` if they are in main memory.
  package var device: (any Device)? { deviceMemory?.device }

  /// This buffer, or its copy in the memory of the default device.
  package var onDefaultDevice: Buffer {
    guard deviceMemory == nil, let device = DefaultDevice.current else { return self }
    return withExtendedLifetime(self) { device.buffer(copying: UnsafeBufferPointer(start: pointer, count: count)) }
  }

  /// The same as `onDefaultDevice`, but the copy is kept as long as this buffer, as the weights of a model should be.
  package var keptOnDefaultDevice: Buffer {
    guard deviceMemory == nil, let device = DefaultDevice.current else { return self }
    return cached(.copy(on: ObjectIdentifier(device))) { onDefaultDevice }
  }
}

/// Returns the device that holds either operand, or `nil` if both are in main memory. If only one is on the device, the
/// device's methods copy the other one.
@inline(__always) func commonDevice(_ a: Buffer, _ b: Buffer) -> (any Device)? {
  a.device ?? b.device
}
