/// A processor with its own memory, such as a GPU, that computes instead of the CPU.
///
/// Kernel functions call these methods if their operands are in the memory of a device, where the results are stored as
/// well. So code that uses kernel functions does not need to know the device. The methods may return before the device
/// has finished; only reading its memory waits for it.
///
/// Methods cannot throw. After an error, such as exhausted memory, results are undefined, and `throwPendingError`
/// throws.
///
/// A device may store elements as bfloat16, for mixed precision. Results have the format of their operands, or Float32
/// if the formats differ. Sums, and the statistics and the parameters of normalization, are always Float32.
package protocol Device: AnyObject, Sendable {
  /// The size of the memory in bytes; 0 if it is not known.
  var memorySize: Int { get }

  /// Throws the pending error of the device, if any. It must be called before results are used.
  func throwPendingError() throws

  func buffer(copying values: UnsafeBufferPointer<Float>) -> Buffer

  /// Returns values / divisor. They are converted on the device, so that only a quarter of the bytes travel.
  func buffer(dividing values: UnsafeBufferPointer<UInt8>, by divisor: Float) -> Buffer

  func buffer(repeating value: Float, count: Int) -> Buffer

  func indices(copying values: [Int]) -> any DeviceMemory

  /// Copies several buffers at once.
  func copies(of buffers: [Buffer], as format: FloatFormat) -> [Buffer]

  /// Returns the elements of several buffers as one, in an unspecified order.
  func joined(_ buffers: [Buffer]) -> Buffer

  /// Multiplies several buffers at once by the only element of `factor`.
  func multiply(_ buffers: [Buffer], by factor: Buffer) -> [Buffer]

  /// Returns `nil` if the device has no operator for these operands.
  func apply(_ function: FusedFunction, to operands: [Buffer]) -> FusedResult?

  func apply(_ function: UnaryFunction, to x: Buffer) -> Buffer

  /// Applies a function to corresponding elements of two operands.
  /// - Parameter b: as many elements as `a`, or one element per channel (the last axis) of `a`.
  func apply(_ function: BinaryFunction, to a: Buffer, _ b: Buffer) -> Buffer

  func sum(_ x: Buffer, from: Shape, to target: Shape) -> Buffer

  func mean(_ x: Buffer, from: Shape, to target: Shape) -> Buffer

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

  /// Returns the same as `add` with `count` zeros.
  func scatter(_ values: Buffer, _ view: StridedView, count: Int) -> Buffer

  func softmax(_ x: Buffer, rowLength: Int) -> Buffer

  func softmaxGradient(_ cotangent: Buffer, output: Buffer, rowLength: Int) -> Buffer

  /// Returns x * scale + offset, with one scale and one offset per channel.
  func channelAffine(_ x: Buffer, scale: Buffer, offset: Buffer) -> Buffer

  /// Returns the gradients with respect to the operands of `channelAffine`: cotangent * scale, and per channel the sums
  /// of cotangent * x and of the cotangent.
  /// - Parameter scale: `nil` if the gradient with respect to x is not needed.
  func channelAffineGradient(
    _ cotangent: Buffer, x: Buffer, scale: Buffer?, channels: Int
  ) -> (x: Buffer?, scale: Buffer, offset: Buffer)

  /// Returns the mean and the variance of each channel over all pixels.
  func channelMoments(_ x: Buffer, channels: Int) -> (mean: Buffer, variance: Buffer)

  /// Returns the maximum of each window and its index, like `MaxPooling.maximum`. Here, an index counts the pixels of
  /// the whole image in reading order, not those of the window.
  func maximum(_ input: Buffer, _ shape: PoolingShape) -> (values: Buffer, indices: any DeviceMemory)

  /// Returns zeros to which each value is added at the index of its window's maximum.
  func maximumGradient(_ values: Buffer, at indices: any DeviceMemory, _ shape: PoolingShape) -> Buffer

  /// - Parameter bias: added to each row of a single product.
  func matrixProduct(
    _ a: Buffer, isTransposed aTransposed: Bool, _ b: Buffer, isTransposed bTransposed: Bool, batch: Int, rows: Int,
    columns: Int, inner: Int, bias: Buffer?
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

  /// See `SGDStep.update`.
  func apply(_ step: SGDStep, to all: inout [SGDStep.Operands])
}

/// Elements in the memory of a device.
package protocol DeviceMemory: AnyObject, Sendable {
  var device: any Device { get }

  /// Whether the elements are defined, which they may not be after an error of the device.
  var isValid: Bool { get }

  var format: FloatFormat { get }

  /// Waits until the device has computed the elements, and copies them to `target`, which must have exactly their size.
  /// Numbers arrive as Float32.
  func copy(to target: UnsafeMutableRawBufferPointer)
}

/// An element-wise function of one operand. `ElementWise` documents the less obvious ones.
package enum UnaryFunction: Sendable {
  case exponential, logarithm, sigmoid, inverseSquareRoot, relu, gelu, errorFunction, absolute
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
}

/// A function that the CPU composes of several kernels, and for which a device has one operator, and one for all
/// gradients.
///
/// The composed form also gives second derivatives on a device.
package enum FusedFunction: Sendable {
  case silu

  case logSoftmax(rowLength: Int)

  /// Standardizes the rows of the first operand. A scale and a shift per channel may follow.
  case layerNormalization(rowLength: Int, epsilon: Float)

  /// (x - mean) / sqrt(variance + epsilon) * scale + shift, per channel, of the operands x, scale, shift, mean and
  /// variance. The last two have no gradient.
  case normalization(epsilon: Float)

  /// The same with the statistics of x. The last two operands are running statistics, which are **overwritten** with
  /// their next values. `momentum` is the weight of the old ones.
  case batchNormalization(epsilon: Float, momentum: Float)

  /// softmax(scale x query x transposed key) x value. Each operand is batch x heads x tokens x `width`.
  case attention(batch: Int, heads: Int, width: Int, scale: Float)
}

package struct FusedResult {
  /// Returns the gradients with respect to the first operands, or at least those that are needed.
  package typealias Pullback = (_ cotangent: Buffer, _ needsGradient: [Bool]) -> [Buffer?]

  package let values: Buffer

  /// Of `batchNormalization`: the mean of x, and 1 / sqrt(variance + epsilon).
  package let statistics: [Buffer]

  package let pullback: Pullback

  package init(_ values: Buffer, statistics: [Buffer] = [], pullback: @escaping Pullback) {
    self.values = values
    self.statistics = statistics
    self.pullback = pullback
  }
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
