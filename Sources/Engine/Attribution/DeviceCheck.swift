import Autodiff
import Kernels
import Networks

/// Compares each function of a device, and then a training step, with the CPU, since drivers and libraries can be
/// faulty.
package enum DeviceCheck {
  package struct Failure: Error, CustomStringConvertible {
    package let description: String
  }

  /// The maximum difference of a gradient from the CPU's, relative to its norm. Mixed precision rounds the operands of
  /// products to 8 bits.
  private static let tolerance = 0.05

  /// The same for the result of a single function, in which rounding errors do not accumulate.
  private static let functionTolerance = 0.01

  /// - Throws: `Failure` if the device reports an error, or if its results differ by more than rounding.
  package static func run(on device: any Device, functions: [Function] = functions) throws {
    for function in functions {
      let name = "`\(function.name)`"
      let results = try results(of: name, on: device) { function.compute().map { $0?.array ?? [] } }
      for (found, expected) in zip(results.found, results.expected) {
        try compare(found, with: expected, tolerance: functionTolerance, subject: "the result of \(name)")
      }
    }
    try runStep(on: device, usesMixedPrecision: false)
  }

  /// Checks a training step alone, and throws as `run` does.
  package static func runStep(on device: any Device, usesMixedPrecision: Bool) throws {
    let name = "a training step" + (usesMixedPrecision ? " in mixed precision" : "")
    let (found, expected) = try results(of: name, on: device) { try gradients(usesMixedPrecision: usesMixedPrecision) }
    try compare(found, with: expected, of: name)
  }

  private static func results<Value>(
    of name: String, on device: any Device, _ compute: () throws -> Value
  ) throws -> (found: Value, expected: Value) {
    let found = try device.run(compute)
    do {
      try device.throwPendingError()
    } catch {
      throw Failure(description: "\(name) fails in a test: \(error)")
    }
    return (found, try onCPU(compute))
  }

  package static func compare(_ found: [String: [Float]], with expected: [String: [Float]], of step: String) throws {
    for (name, expected) in expected.sorted(by: { $0.key < $1.key }) {
      let subject = "the gradient of `\(name)` in \(step)"
      try compare(found[name] ?? [], with: expected, tolerance: tolerance, subject: subject)
    }
  }

  private static func compare(_ found: [Float], with expected: [Float], tolerance: Double, subject: String) throws {
    func norm(_ values: [Float]) -> Double {
      values.reduce(0) { $0 + Double($1) * Double($1) }.squareRoot()
    }

    let difference = norm(zip(found, expected).map { $0 - $1 }) / norm(expected)
    guard difference <= tolerance, found.count == expected.count else {
      let amount = Int(exactly: (100 * difference).rounded(.up)).map { "\($0) %" } ?? "a huge or non-finite amount"
      throw Failure(description: "it computes wrong results: in a test, \(subject) differs from the CPU's by \(amount)")
    }
  }

  /// The gradients of a loss that contains a class activation map, with the operations of common networks.
  /// Its functions are smooth, since rounding would change which element is a maximum, or above 0.
  private static func gradients(usesMixedPrecision: Bool) throws -> [String: [Float]] {
    var network = Network(name: "check", inputShape: [16, 16, 3])
    let images = Network.imagesIndex
    let layers: [(String, any LayerOperation, [Int])] = [
      ("conv1", Convolution(filters: 16, window: Window(3, stride: 2, padding: 1)), [images]),
      ("bn1", BatchNormalization(), [0]), ("silu1", Activation.silu, [1]),
      ("conv2", Convolution(filters: 16, window: Window(3, padding: 1), groups: 16, hasBias: true), [2]),
      ("norm", LayerNormalization(epsilon: 1e-5), [3]), ("keys", Dense(16, hasBias: false), [4]),
      ("scores", MatrixMultiplication(transposesRight: true, scale: 0.1), [4, 5]), ("weights", Softmax(), [6]),
      ("means", MatrixMultiplication(), [7, 4]), ("fc1", Dense(8), [8]), ("gelu", Activation(.gelu), [9]),
      ("flatten", Reshaping([8 * 8 * 8]), [10]), ("fc2", Dense(3, initializer: .fanInUniform), [11]),
    ]
    for (name, operation, inputs) in layers {
      try network.add(name, operation, inputs)
    }
    network.attributionLayers = ["norm"]
    let names = network.trainableParameterNames
    let parameters = network.initialParameters(seed: 1).requiringGradients(for: names)
    let shape: Shape = [4, 16, 16, 3]
    let pixels = (0..<shape.count).map { (index: Int) -> Float in
      let level: Int = index * 7919 % 1009
      return Float(level) / 504 - 1
    }
    let outputs = network(
      Tensor(shape, pixels), parameters, training: TrainingMode(seed: 1, usesMixedPrecision: usesMixedPrecision))
    let classes = [0, 1, 2, 0]
    let map = HiResCAM().maps(of: outputs, classes: classes, isDifferentiable: true)[0]
    let loss = CrossEntropy()(logits: outputs.logits, classes: classes) + (map * map).sum()
    let gradients = gradient(of: loss, wrt: names.map { parameters[$0] }, isDifferentiable: false)
    return Dictionary(uniqueKeysWithValues: zip(names, gradients.map(\.array)))
  }
}
