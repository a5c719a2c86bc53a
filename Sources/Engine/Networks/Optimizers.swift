import Autodiff
import Kernels

/// Updates parameters by their gradients, and keeps the state that the next step needs.
package protocol Optimizer {
  /// Updates the parameters named in `gradients`, which are consumed, so that their memory can be reused.
  mutating func update(
    _ parameters: inout Parameters, gradients: consuming [(name: String, gradient: Tensor)],
    learningRate: (_ parameter: String) -> Double)

  /// The state that checkpoints store.
  var state: OptimizerState { get set }
}

extension Optimizer {
  /// Updates the parameters named in `gradients` with the same learning rate.
  package mutating func update(
    _ parameters: inout Parameters, gradients: consuming [(name: String, gradient: Tensor)], learningRate: Double
  ) {
    update(&parameters, gradients: gradients) { _ in learningRate }
  }
}

package struct OptimizerState {
  /// The number of steps so far.
  package var steps: Int

  /// Running sums such as Adam's moments, by kind and parameter: `adam_m/conv1/kernel`.
  package var slots: [String: Tensor]

  package init(steps: Int = 0, slots: [String: Tensor] = [:]) {
    self.steps = steps
    self.slots = slots
  }

  /// Returns the name of the parameter that a slot such as `adam_m/conv1/kernel` belongs to.
  package static func parameterName(ofSlot slot: String) -> String {
    String(slot.drop { $0 != "/" }.dropFirst())
  }
}

/// Adam (Kingma and Ba, 2015, algorithm 1); with weight decay, AdamW (Loshchilov and Hutter, 2019).
package struct Adam: Optimizer {
  /// The weight decay. Each step also multiplies the updated parameters by 1 - rate * weightDecay, as in
  /// `torch.optim.AdamW`.
  package var weightDecay: Double

  package var state = OptimizerState()

  package init(weightDecay: Double = 0) {
    self.weightDecay = weightDecay
  }

  package mutating func update(
    _ parameters: inout Parameters, gradients: consuming [(name: String, gradient: Tensor)],
    learningRate: (_ parameter: String) -> Double
  ) {
    state.steps += 1
    // The keys are the bits of the rates, since a rate of NaN is not equal to itself.
    var groups: [UInt64: (names: [String], operands: [AdamStep.Operands])] = [:]
    while let (name, gradient) = gradients.popLast() {
      let parameter = parameters[name]
      // The moments are removed from the state, so that the buffers are uniquely referenced and can be updated in
      // place.
      let operands = AdamStep.Operands(
        parameter: parameter.buffer, gradient: gradient.buffer,
        firstMoment: takeMoment("adam_m/\(name)", like: parameter),
        secondMoment: takeMoment("adam_v/\(name)", like: parameter))
      let rate = learningRate(name).bitPattern
      groups[rate, default: ([], [])].names.append(name)
      groups[rate]?.operands.append(operands)
    }
    while var group = groups.popFirst() {
      let step = AdamStep(
        number: state.steps, learningRate: Double(bitPattern: group.key), beta1: 0.9, beta2: 0.999, epsilon: 1e-8,
        weightDecay: weightDecay)
      step.update(&group.value.operands)
      for (name, updated) in zip(group.value.names, group.value.operands) {
        let shape = parameters[name].shape
        parameters[name] = Tensor(shape, updated.parameter)
        state.slots["adam_m/\(name)"] = Tensor(shape, updated.firstMoment)
        state.slots["adam_v/\(name)"] = Tensor(shape, updated.secondMoment)
      }
    }
  }

  private mutating func takeMoment(_ slot: String, like parameter: Tensor) -> Buffer {
    takeBuffer(of: state.slots.removeValue(forKey: slot) ?? Tensor(repeating: 0, parameter.shape))
  }
}

/// Stochastic gradient descent with momentum; see `SGDStep`.
package struct SGD: Optimizer {
  package var momentum: Double

  /// The factor of the L2 penalty's gradient.
  package var weightDecay: Double

  package var state = OptimizerState()

  package init(momentum: Double = 0.9, weightDecay: Double = 0) {
    self.momentum = momentum
    self.weightDecay = weightDecay
  }

  package mutating func update(
    _ parameters: inout Parameters, gradients: consuming [(name: String, gradient: Tensor)],
    learningRate: (_ parameter: String) -> Double
  ) {
    state.steps += 1
    for (rate, group) in Dictionary(grouping: gradients, by: { learningRate($0.name).bitPattern }) {
      var all = group.map { name, gradient in
        SGDStep.Operands(
          parameter: parameters[name].buffer, gradient: gradient.buffer,
          velocity: state.slots.removeValue(forKey: "sgd_velocity/\(name)")?.buffer)
      }
      SGDStep(learningRate: Double(bitPattern: rate), momentum: momentum, weightDecay: weightDecay).update(&all)
      for ((name, gradient), updated) in zip(group, all) {
        parameters[name] = Tensor(gradient.shape, updated.parameter)
        state.slots["sgd_velocity/\(name)"] = Tensor(gradient.shape, updated.velocity ?? updated.gradient)
      }
    }
  }
}

/// Returns the Euclidean norm of several tensors together.
package func norm(of tensors: [Tensor]) -> Double {
  if let squares = sumOfSquaresOnDevice(tensors) { return Double(squares.scalar).squareRoot() }
  let squares = tensors.map { PerChannel.sumOfProducts($0.buffer, $0.buffer, channels: $0.shape.sizes.last ?? 1) }
  return squares.flatMap(\.array).reduce(0.0) { $0 + Double($1) }.squareRoot()
}

/// Returns `nil` for tensors in main memory.
private func sumOfSquaresOnDevice(_ tensors: [Tensor]) -> Tensor? {
  let buffers = tensors.map(\.buffer)
  guard let joined = buffers.device?.joined(buffers) else { return nil }
  let all = Tensor([joined.count], joined)
  return (all * all).sum()
}

/// Scales gradients so that their norm together is at most `maxNorm`, as `torch.nn.utils.clip_grad_norm_`.
package func clipped(_ gradients: [Tensor], maxNorm: Double) -> [Tensor] {
  // PyTorch also adds this number, so that gradients of zero are not divided by zero.
  let epsilon = 1e-6
  guard let squares = sumOfSquaresOnDevice(gradients), let device = squares.buffer.device else {
    let factor = maxNorm / (norm(of: gradients) + epsilon)
    return factor < 1 ? gradients.map { $0.detached * Float(factor) } : gradients
  }
  // The factor is not read, since that would wait for the device.
  let factor = clip(pow(pow(squares, 0.5) + Float(epsilon), -1) * Float(maxNorm), from: 0, to: 1)
  return zip(gradients, device.multiply(gradients.map(\.buffer), by: factor.buffer)).map { Tensor($0.shape, $1) }
}
