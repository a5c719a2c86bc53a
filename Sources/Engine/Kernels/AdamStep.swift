import CProcessor
import Foundation

/// One step of Adam (Kingma and Ba, 2015), or with weight decay AdamW (Loshchilov and Hutter, 2019), for one parameter.
package struct AdamStep: Sendable {
  /// The number of the step, counted from 1.
  package let number: Int

  package let learningRate: Double
  package let beta1: Float
  package let beta2: Float
  package let epsilon: Float
  package let weightDecay: Double

  /// The factor by which weight decay multiplies the parameter: 1 - learningRate * weightDecay.
  private let retained: Float

  private let stepSize: Float

  /// The factor 1 / sqrt(1 - beta2^number), which corrects the bias of the second moment. It is computed in advance, so
  /// that each element takes only one division and one square root.
  private let inverseRootCorrection: Float

  package init(
    number: Int, learningRate: Double, beta1: Double, beta2: Double, epsilon: Double, weightDecay: Double = 0
  ) {
    self.number = number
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

  /// Updates the moments and computes the new parameter. Moments that are not shared are updated in place, since memory
  /// bandwidth limits the speed.
  /// - Returns: the new parameter, in the gradient's memory if that is not shared.
  package func callAsFunction(
    parameter: Buffer, gradient: consuming Buffer, firstMoment: inout Buffer, secondMoment: inout Buffer
  ) -> Buffer {
    precondition(
      parameter.count == gradient.count && parameter.count == firstMoment.count
        && parameter.count == secondMoment.count,
      "a parameter, its gradient and its moments must have the same number of elements")
    if let device = commonDevice(parameter, gradient) {
      return device.apply(
        self, to: parameter, gradient: gradient, firstMoment: &firstMoment, secondMoment: &secondMoment)
    }
    if !isKnownUniquelyReferenced(&firstMoment) { firstMoment = Buffer(copying: firstMoment) }
    if !isKnownUniquelyReferenced(&secondMoment) { secondMoment = Buffer(copying: secondMoment) }
    let result = Buffer.reusing(&gradient)
    let pointers = (gradient: gradient.pointer, first: firstMoment.pointer, second: secondMoment.pointer)
    let blockCount = (parameter.count + Self.blockSize - 1) / Self.blockSize
    // The moments of an inactive unit decay to subnormal numbers, with which x86 is slow.
    Threads.parallelFor(blockCount, flushesSubnormals: true) { blocks in
      let start = blocks.lowerBound * Self.blockSize
      update(
        parameter.pointer + start, into: result.pointer + start, gradient: pointers.gradient + start,
        first: pointers.first + start, second: pointers.second + start,
        count: min(blocks.upperBound * Self.blockSize, parameter.count) - start)
    }
    return result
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
