/// One step of stochastic gradient descent with momentum, as in PyTorch: v = momentum v + g + weightDecay p, and
/// p = p - learningRate v (Polyak, 1964).
package struct SGDStep: Sendable {
  /// A parameter with its gradient and its velocity, all of the same size.
  package struct Operands {
    package var parameter: Buffer
    package var gradient: Buffer

    /// `nil` before the first step. Without momentum, a device does not compute it.
    package var velocity: Buffer?

    package init(parameter: Buffer, gradient: Buffer, velocity: Buffer?) {
      self.parameter = parameter
      self.gradient = gradient
      self.velocity = velocity
    }
  }

  package let learningRate: Double
  package let momentum: Double
  package let weightDecay: Double

  package init(learningRate: Double, momentum: Double, weightDecay: Double) {
    self.learningRate = learningRate
    self.momentum = momentum
    self.weightDecay = weightDecay
  }

  /// Replaces the parameters and their velocities by those after the step. A device updates all of them at once.
  package func update(_ all: inout [Operands]) {
    if let device = all.lazy.compactMap({ commonDevice($0.parameter, $0.gradient) }).first {
      return device.apply(self, to: &all)
    }

    func scaled(_ x: Buffer, by factor: Double) -> Buffer {
      ElementWise.affine(x, scale: Float(factor), offset: 0)
    }

    for index in all.indices {
      let parameter = all[index].parameter
      var velocity = all[index].gradient
      if weightDecay != 0 { velocity = ElementWise.add(velocity, scaled(parameter, by: weightDecay)) }
      if let old = all[index].velocity { velocity = ElementWise.add(scaled(old, by: momentum), velocity) }
      all[index].velocity = velocity
      all[index].parameter = ElementWise.subtract(parameter, scaled(velocity, by: learningRate))
    }
  }
}
