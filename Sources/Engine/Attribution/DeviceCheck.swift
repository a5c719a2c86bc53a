import Autodiff
import Kernels
import Networks

/// Compares each function of a device, and then a training step, with the CPU, since drivers and libraries can be
/// faulty.
package enum DeviceCheck {
  package struct Failure: Error, CustomStringConvertible {
    package let description: String
  }

  /// The maximum difference of a gradient from the CPU's, relative to its norm. GPUs may round the operands of
  /// convolutions to 10 bits.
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
    let (found, expected) = try results(of: "a training step", on: device, gradients)
    try compare(found, with: expected)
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

  package static func compare(_ found: [String: [Float]], with expected: [String: [Float]]) throws {
    for (name, expected) in expected.sorted(by: { $0.key < $1.key }) {
      try compare(found[name] ?? [], with: expected, tolerance: tolerance, subject: "the gradient of `\(name)`")
    }
  }

  private static func compare(_ found: [Float], with expected: [Float], tolerance: Double, subject: String) throws {
    func norm(_ values: [Float]) -> Double {
      values.reduce(0) { $0 + Double($1) * Double($1) }.squareRoot()
    }

    let difference = norm(zip(found, expected).map { $0 - $1 }) / norm(expected)
    guard difference <= tolerance, found.count == expected.count else {
      let amount = Int(exactly: (100 * difference).rounded(.up)).map { "\($0) %" } ?? "a huge or non-finite amount"
      throw Failure(description: "it computes wrong results: \(subject) in a test differs from the CPU's by \(amount)")
    }
  }

  /// The gradients of a loss that contains a class activation map, with the operations of common networks.
  private static func gradients() throws -> [String: [Float]] {
    var network = Network(name: "check", inputShape: [16, 16, 3])
    let convolution = Convolution(filters: 16, window: Window(3, stride: 1, padding: 1))
    let layers: [(String, any LayerOperation)] = [
      ("conv1", convolution), ("bn1", BatchNormalization()), ("relu1", Activation.relu), ("maxpool", MaxPool()),
      ("conv2", convolution), ("relu2", Activation.relu), ("flatten", Reshaping([8 * 8 * 16])), ("fc1", Dense(8)),
      ("relu3", Activation.relu), ("fc2", Dense(3)),
    ]
    for (name, operation) in layers {
      try network.add(name, operation)
    }
    network.attributionLayers = ["relu2"]
    let names = network.trainableParameterNames
    let parameters = network.initialParameters(seed: 1).requiringGradients(for: names)
    let shape: Shape = [4, 16, 16, 3]
    let pixels = (0..<shape.count).map { (index: Int) -> Float in
      let level: Int = index * 7919 % 1009
      return Float(level) / 504 - 1
    }
    let images = Tensor(shape, pixels)
    let objective = Objective(
      classification: CrossEntropy(),
      terms: [.init(MapFunctionLoss(EnergyLoss(), method: HiResCAM()), weight: 1)])
    let outputs = network(images, parameters, training: TrainingMode(seed: 1))
    let batch = TrainingBatch(outputs, classes: [0, 1, 2, 0]) { geometry in
      let rows = geometry.rows.cellCount
      let columns = geometry.columns.cellCount
      let mask = (0..<4 * rows * columns).map { index -> Float in index % columns < columns / 2 ? 1 : 0 }
      return Tensor([4, rows, columns], mask)
    }
    let gradients = gradient(of: objective(batch), wrt: names.map { parameters[$0] }, isDifferentiable: false)
    return Dictionary(uniqueKeysWithValues: zip(names, gradients.map(\.array)))
  }
}
