import CProcessor
import Foundation

/// One step of Adam (Kingma and Ba, 2015), or with weight decay AdamW (Loshchilov and Hutter, 2019).
package struct AdamStep: Sendable {
  /// A parameter with its gradient and its moments, all of the same size.
  package struct Operands {
    package var parameter: Buffer
    package var gradient: Buffer
    package var firstMoment: Buffer
    package var secondMoment: Buffer

    package init(parameter: Buffer, gradient: Buffer, firstMoment: Buffer, secondMoment: Buffer) {
      self.parameter = parameter
      self.gradient = gradient
      self.firstMoment = firstMoment
      self.secondMoment = secondMoment
    }
  }

  package let learningRate: Double
  package let beta1: Float
  package let beta2: Float
  package let epsilon: Float
  package let weightDecay: Double

  /// The factor by which weight decay multiplies the parameter: 1 - learningRate * weightDecay.
  private let retained: Float

  /// The learning rate, corrected for the bias of the first moment.
  package let stepSize: Float

  /// The factor 1 / sqrt(1 - beta2^number), which corrects the bias of the second moment. It is computed in advance, so
  /// that each element takes only one division and one square root.
  package let inverseRootCorrection: Float

  /// - Parameter number: the number of the step, counted from 1.
  package init(
    number: Int, learningRate: Double, beta1: Double, beta2: Double, epsilon: Double, weightDecay: Double = 0
  ) {
    self.learningRate = learningRate
    self.weightDecay = weightDecay
    retained = Float(1 - learningRate * weightDecay)
    self.beta1 = Float(beta1)
    self.beta2 = Float(beta2)
    self.epsilon = Float(epsilon)
    let correction1 = Float(1 - pow(beta1, Double(number)))
    let correction2 = Float(1 - pow(beta2, Double(number)))
    inverseRootCorrection = 1 / correction2.squareRoot()
    stepSize = Float(learningRate) / correction1
  }

  /// Replaces the parameters and their moments by those after the step. A device updates all of them at once.
  ///
  /// Moments and gradients that are not shared are overwritten, since memory bandwidth limits the speed.
  package func update(_ all: inout [Operands]) {
    if let device = all.lazy.compactMap({ commonDevice($0.parameter, $0.gradient) }).first {
      return device.apply(self, to: &all)
    }
    for index in all.indices {
      update(&all[index])
    }
  }

  private func update(_ operands: inout Operands) {
    if !isKnownUniquelyReferenced(&operands.firstMoment) {
      operands.firstMoment = Buffer(copying: operands.firstMoment)
    }
    if !isKnownUniquelyReferenced(&operands.secondMoment) {
      operands.secondMoment = Buffer(copying: operands.secondMoment)
    }
    let parameter = operands.parameter
    let result = Buffer.reusing(&operands.gradient)
    let pointers = (
      gradient: operands.gradient.pointer, first: operands.firstMoment.pointer, second: operands.secondMoment.pointer
    )
    let blockCount = (parameter.count + Self.blockSize - 1) / Self.blockSize
    // The moments of an inactive unit decay to subnormal numbers, with which x86 is slow.
    Threads.parallelFor(blockCount, flushesSubnormals: true) { blocks in
      let start = blocks.lowerBound * Self.blockSize
      update(
        parameter.pointer + start, into: result.pointer + start, gradient: pointers.gradient + start,
        first: pointers.first + start, second: pointers.second + start,
        count: min(blocks.upperBound * Self.blockSize, parameter.count) - start)
    }
    operands.parameter = result
  }

  /// Updates `count` elements. The pointers point into buffers that the caller keeps alive.
  private func update(
    _ parameter: UnsafePointer<Float>, into result: UnsafeMutablePointer<Float>, gradient: UnsafePointer<Float>,
    first: UnsafeMutablePointer<Float>, second: UnsafeMutablePointer<Float>, count: Int
  ) {
    // As a closure, this is too long to be inlined, and is then computed partly in scalars.
    @inline(__always) func update(_ index: Int, _ access: LaneAccess) {
      let derivative = access.load(gradient + index)
      let mean = beta1 * access.load(first + index) + (1 - beta1) * derivative
      let square = beta2 * access.load(second + index) + (1 - beta2) * derivative * derivative
      access.store(mean, to: first + index)
      access.store(square, to: second + index)
      let change = stepSize * mean / (heatsweep_square_roots(square) * inverseRootCorrection + epsilon)
      access.store(retained * access.load(parameter + index) - change, to: result + index)
    }

    visitChannels(count, update)
  }

  /// The minimum number of elements per thread.
  private static let blockSize = 1 << 14
}
