import Autodiff
import Kernels
import Networks

/// Compares a training step on a device with the same step on the CPU, since drivers and libraries can be faulty.
package enum DeviceCheck {
  package struct Failure: Error, CustomStringConvertible {
    package let description: String
  }

  /// The maximum difference of a gradient from the CPU's, relative to its norm. GPUs may round the operands of
  /// convolutions to 10 bits.
  private static let tolerance = 0.05

  /// - Throws: `Failure` if the results differ by more than rounding, or the `DeviceError` of the device.
  package static func run(on device: any Device) throws {
    let expected = try DefaultDevice.$current.withValue(nil) { try gradients() }
    let found = try device.run { try gradients() }
    try device.throwPendingError()
    try compare(found, with: expected)
  }

  package static func compare(_ found: [String: [Float]], with expected: [String: [Float]]) throws {
    func norm(_ values: [Float]) -> Double {
      values.reduce(0) { $0 + Double($1) * Double($1) }.squareRoot()
    }

    for (name, expected) in expected.sorted(by: { $0.key < $1.key }) {
      let difference = norm(zip(found[name] ?? [], expected).map { $0 - $1 }) / norm(expected)
      guard difference <= tolerance, found[name]?.count == expected.count else {
        let amount = difference.isFinite ? "\(Int((100 * difference).rounded(.up))) %" : "a non-finite amount"
        throw Failure(
          description:
            "it computes wrong results: the gradient of `\(name)` in a test differs from the CPU's by \(amount)")
      }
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
      heatmap: .init(MapFunctionLoss(EnergyLoss(), method: HiResCAM()), weight: 1))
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
