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

/// Stochastic gradient descent with momentum, as in PyTorch: v = momentum v + g + weightDecay p, p = p - rate v
/// (Polyak, 1964).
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
    while let (name, gradient) = gradients.popLast() {
      let slot = "sgd_velocity/\(name)"
      var gradient = gradient.detached
      if weightDecay > 0 { gradient = gradient + parameters[name].detached * Float(weightDecay) }
      let velocity = state.slots[slot].map { $0 * Float(momentum) + gradient } ?? gradient
      state.slots[slot] = velocity
      parameters[name] = parameters[name].detached - velocity * Float(learningRate(name))
    }
  }
}

/// Returns the Euclidean norm of several tensors together.
package func norm(of tensors: [Tensor]) -> Double {
  // Only the sums are copied from a device, all at once.
  let squares = tensors.map { PerChannel.sumOfProducts($0.buffer, $0.buffer, channels: $0.shape.sizes.last ?? 1) }
  let sums = Indexing.concatenate(squares, rowLengths: squares.map(\.count)).array
  return sums.reduce(0.0) { $0 + Double($1) }.squareRoot()
}

/// Scales gradients so that their norm together is at most `maxNorm`, as `torch.nn.utils.clip_grad_norm_`.
package func clipped(_ gradients: [Tensor], maxNorm: Double) -> [Tensor] {
  // PyTorch also adds this number, so that gradients of zero are not divided by zero.
  let factor = maxNorm / (norm(of: gradients) + 1e-6)
  return factor < 1 ? gradients.map { $0.detached * Float(factor) } : gradients
}
