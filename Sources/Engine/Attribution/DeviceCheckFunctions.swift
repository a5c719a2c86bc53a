import Autodiff
import Foundation
import Kernels
import Networks

extension DeviceCheck {
  /// A small computation that calls a function of the default device, or its counterpart on the CPU if there is none.
  package struct Function: Sendable {
    /// The name in `Device`. That of an overloaded function includes the case, label or type of its first argument.
    package let name: String

    package let compute: @Sendable () -> [Buffer?]

    package init(_ name: String, _ compute: @escaping @Sendable () -> [Buffer?]) {
      self.name = name
      self.compute = compute
    }
  }

  /// All functions of `Device`. Each comes after the others that it needs, so that the first failure is the cause.
  package static let functions: [Function] = [
    Function("buffer(copying)") { [x] },
    Function("buffer(dividing)") {
      [([7, 254] as [UInt8]).withUnsafeBufferPointer { device?.buffer(dividing: $0, by: 2) } ?? Buffer([3.5, 127])]
    },
    Function("buffer(repeating)") { [device?.buffer(repeating: 3, count: 2) ?? Buffer([3, 3])] },
    Function("copies") { device?.copies(of: [x, shift], as: .float32) ?? [x, shift] },
    Function("joined") { [device?.joined([x, shift]) ?? Buffer(x.array + shift.array)] },
    Function("multiply") {
      device?.multiply([x, shift], by: Buffer([3])) ?? [x, shift].map { ElementWise.affine($0, scale: 3, offset: 0) }
    },
    unary("exponential", .exponential) { expf($0) },
    unary("logarithm", .logarithm) { logf($0) },
    unary("inverseSquareRoot", .inverseSquareRoot) { 1 / sqrtf($0) },
    unary("errorFunction", .errorFunction) { erff($0) },
    unary("power", .power(1.5)) { powf($0, 1.5) },
    Function("apply(sigmoid)") { [ElementWise.sigmoid(x)] },
    Function("apply(relu)") { [ElementWise.relu(x)] },
    Function("apply(absolute)") { [ElementWise.abs(x)] },
    Function("apply(gelu)") { [ElementWise.gelu(x)] },
    Function("apply(affine)") { [0, 1].map { ElementWise.affine(x, scale: 2, offset: $0) } },
    Function("apply(clip)") { [ElementWise.clip(x, -0.3, 0.6)] },
    Function("apply(isBetween)") { [ElementWise.isBetween(x, -0.3, 0.6)] },
    Function("apply(add)") { [ElementWise.add(x, y), ElementWise.addBias(x, shift)] },
    Function("apply(subtract)") { [ElementWise.subtract(x, y)] },
    Function("apply(multiply)") { [ElementWise.multiply(x, y), PerChannel.affine(x, scale: scale, offset: nil)] },
    Function("apply(divide)") { [ElementWise.divide(x, positive)] },
    Function("apply(selectWherePositive)") { [ElementWise.select(x, wherePositive: ElementWise.relu(y))] },
    Function("apply(geluGradient)") { [ElementWise.gelu(x, derivative: 1, times: y)] },
    Function("sum") { [PerChannel.sum(x, channels: 4)] },
    Function("mean") { [Tensor([pixels, 4], x).mean(axes: [0]).buffer] },
    Function("indices") { [numbers(indices)] },
    Function("argmax") { [numbers(maxima)] },
    Function("gather") { [indices, maxima].map { Indexing.gather(x, indices: $0) } },
    Function("scatterAdd") { [Indexing.scatterAdd(shift, indices: indices, count: count)] },
    Function("concatenate") { [Indexing.concatenate([x, shift], rowLengths: [count / 2, 2])] },
    Function("elements") { [Indexing.read(x, view)] },
    Function("add") { [Indexing.add(y, to: x, view)] },
    Function("scatter") { [Tensor([pixels, 4], x).padded(before: [1, 0], after: [0, 2]).buffer] },
    Function("softmax") { [Rows.softmax(x, rowLength: 8)] },
    Function("softmaxGradient") { [Rows.softmaxGradient(y, output: Rows.softmax(x, rowLength: 8), rowLength: 8)] },
    Function("channelAffine") { [PerChannel.affine(x, scale: scale, offset: shift)] },
    Function("channelAffineGradient") {
      let gradients = PerChannel.affineReluGradient(y, output: positive, x: x, scale: scale, needsAddendGradient: false)
      return [gradients.x, gradients.scale, gradients.offset, PerChannel.sumOfProducts(x, y, channels: 4)]
    },
    Function("channelMoments") { [moments.mean, moments.variance] },
    fused("silu", [("layer", Activation.silu, [-1])]),
    Function("apply(logSoftmax)") { valuesAndGradients([Tensor([16, 8], x).asVariable]) { logSoftmax($0[0]) } },
    fused("layerNormalization", [("layer", LayerNormalization(epsilon: epsilon), [-1])]),
    fused("normalization", [("layer", BatchNormalization(epsilon: epsilon), [-1])], freezesBatchNorm: true),
    fused("batchNormalization", [("layer", BatchNormalization(epsilon: epsilon), [-1])]),
    fused(
      "attention",
      [
        ("keys", Dense(8, hasBias: false), [-1]),
        ("scores", MatrixMultiplication(transposesRight: true, scale: 0.5), [-1, 0]),
        ("weights", Softmax(), [1]), ("means", MatrixMultiplication(), [2, -1]),
      ]),
    Function("maximum") { poolings.map { MaxPooling.maximum(x, shape: $0).values } },
    Function("maximumGradient") { poolings.map { MaxPooling.maximum(x, shape: $0) }.map(MaxPooling.scatter) },
    Function("matrixProduct") {
      [
        DenseProduct.multiply(x, isTransposed: true, y, isTransposed: false, rows: 16, columns: 16, inner: 8),
        DenseProduct.multiply(x, isTransposed: false, y, isTransposed: true, batch: 2, rows: 4, columns: 4, inner: 16),
        DenseProduct.multiply(
          x, isTransposed: false, y, isTransposed: false, rows: 4, columns: 4, inner: 32, bias: shift),
      ]
    },
    Function("convolution") { convolutions.flatMap(convolution) },
    Function("convolutionGradients") { convolutions.flatMap(convolutionGradients) },
    Function("apply(AdamStep)") {
      let step = AdamStep(number: 2, learningRate: 0.5, beta1: 0.6, beta2: 0.8, epsilon: 1e-8, weightDecay: 0.2)
      var all = [
        AdamStep.Operands(parameter: x, gradient: y, firstMoment: x, secondMoment: positive),
        AdamStep.Operands(parameter: scale, gradient: shift, firstMoment: shift, secondMoment: scale),
      ]
      step.update(&all)
      return all.flatMap { [$0.parameter, $0.firstMoment, $0.secondMoment] }
    },
    Function("apply(SGDStep)") {
      var all = [nil, positive].map { SGDStep.Operands(parameter: x, gradient: y, velocity: $0) }
      SGDStep(learningRate: 0.5, momentum: 0.6, weightDecay: 0.2).update(&all)
      return all.flatMap { [$0.parameter, $0.velocity] } + ElementWise.movingAverages([x], adding: [y], decay: 0.8)
    },
  ]

  /// The number of elements of an operand: two images of 4 x 4 pixels with 4 channels.
  private static let count = 128

  private static let pixels = 32
  private static let epsilon: Float = 0.1
  private static let view = StridedView(offset: 1, sizes: [4, 2, 16], strides: [1, 0, 5])

  /// Windows with equal and unequal padding on opposite sides, for which devices need different operators.
  private static let windows = [
    Window(3, padding: 1), Window(rows: .init(3, stride: 2, paddingAfter: 1), columns: .init(2, stride: 2)),
  ]

  private static let poolings = windows.map { PoolingShape(batch: 2, height: 4, width: 4, channels: 4, window: $0) }

  /// The last convolution is depthwise.
  private static let convolutions = zip(windows, [1, 4]).map { window, groups in
    ConvolutionShape(batch: 2, height: 4, width: 4, inputChannels: 4, outputChannels: 4, window: window, groups: groups)
  }

  private static var device: (any Device)? { DefaultDevice.current }
  private static var x: Buffer { values(count, seed: 1) }
  private static var y: Buffer { values(count, seed: 2) }
  private static var positive: Buffer { values(count, seed: 3, from: 0.5) }
  private static var scale: Buffer { values(4, seed: 4, from: 0.5) }
  private static var shift: Buffer { values(4, seed: 5) }
  private static var indices: ElementIndices { ElementIndices([7, 0, 7, 100], for: x) }
  private static var maxima: ElementIndices { Indexing.maxima(x, rowLength: 8) }

  /// Returns irregular values between `low` and `low + 2`. They are distinct, so that each maximum has one index.
  private static func values(_ count: Int, seed: Int, from low: Float = -1) -> Buffer {
    var level = seed * 101
    let values = (0..<count).map { _ -> Float in
      level = level * 374 % 1019
      return low + Float(level) / 509.5
    }
    return Buffer(values).onDefaultDevice
  }

  /// Returns the indices within rows of 8 elements, since an error of 1 in a large index would pass for rounding.
  private static func numbers(_ indices: ElementIndices) -> Buffer {
    Buffer(indices.values.map { Float($0 % 8) }).onDefaultDevice
  }

  private static func unary(
    _ name: String, _ function: UnaryFunction, _ formula: @escaping @Sendable (Float) -> Float
  ) -> Function {
    Function("apply(\(name))") { [ElementWise.mapScalars(positive, as: function, formula)] }
  }

  private static var moments: (mean: Buffer, variance: Buffer) {
    if let device { return device.channelMoments(x, channels: 4) }
    let factor = 1 / Float(pixels)
    let mean = ElementWise.affine(PerChannel.sum(x, channels: 4), scale: factor, offset: 0)
    let meanSquare = ElementWise.affine(PerChannel.sumOfProducts(x, x, channels: 4), scale: factor, offset: 0)
    return (mean, ElementWise.subtract(meanSquare, ElementWise.multiply(mean, mean)))
  }

  /// Returns a function of some variables, and its gradients.
  private static func valuesAndGradients(_ variables: [Tensor], _ function: ([Tensor]) -> Tensor) -> [Buffer?] {
    let output = function(variables)
    let gradients = gradient(of: output, wrt: variables, cotangent: Tensor(output.shape, y), isDifferentiable: false)
    return ([output] + gradients).map(\.buffer)
  }

  /// Checks a `FusedFunction` by training the layers that use it.
  private static func fused(
    _ name: String, _ layers: [(String, any LayerOperation, [Int])], freezesBatchNorm: Bool = false
  ) -> Function {
    Function("apply(\(name))") {
      var network = Network(name: name, inputShape: [2, 4, 8])
      for (name, operation, inputs) in layers {
        guard (try? network.add(name, operation, inputs)) != nil else { preconditionFailure("invalid layer \(name)") }
      }
      network.attributionLayers = []
      let names = network.trainableParameterNames
      let parameters = network.initialParameters(seed: 1).requiringGradients(for: names)
      var statistics: [Buffer?] = []
      let results = valuesAndGradients([Tensor([2, 2, 4, 8], x).asVariable] + names.map { parameters[$0] }) {
        let outputs = network($0[0], parameters, training: TrainingMode(seed: 1, freezesBatchNorm: freezesBatchNorm))
        statistics = outputs.runningStatistics.map(\.value.buffer)
        return outputs.logits
      }
      return results + statistics
    }
  }

  private static func convolution(_ shape: ConvolutionShape) -> [Buffer?] {
    let weights = values(shape.weightCount, seed: 6)
    return [nil, shift].map { ConvolutionDispatch.forward(input: x, weights: weights, bias: $0, shape: shape) }
  }

  private static func convolutionGradients(_ shape: ConvolutionShape) -> [Buffer?] {
    func gradients(_ input: Buffer?, _ weights: Buffer?) -> (input: Buffer?, weights: Buffer?) {
      ConvolutionDispatch.gradients(
        input: input, weights: weights, cotangent: values(shape.outputCount, seed: 7), poolingIndices: nil, shape: shape
      )
    }

    let weights = values(shape.weightCount, seed: 6)
    let both = gradients(x, weights)
    return [both.input, both.weights, gradients(nil, weights).input, gradients(x, nil).weights]
  }
}
