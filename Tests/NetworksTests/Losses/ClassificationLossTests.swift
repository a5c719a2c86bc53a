import Autodiff
import Foundation
import Kernels
import Networks
import TestKit
import Testing

@Suite(.onAllDevices) struct ClassificationLossTests {
  private let losses: [any ClassificationLoss] = [
    CrossEntropy(), NormalizedSigmoidCrossEntropy(), SigmoidMeanSquaredError(),
  ]

  @Test func `known values`() {
    let logits = Tensor([2, 4], [0, 0, 0, 0, 0, 0, 0, 0])
    #expect(abs(CrossEntropy()(logits: logits, classes: [0, 3]).scalar - Float(Foundation.log(4.0))) < 1e-6)
    #expect(SigmoidMeanSquaredError()(logits: logits, classes: [0, 3]).scalar == 0.25)
  }

  /// -log(sigmoid(x of the class) / sum of all sigmoids), computed in double precision.
  @Test func `cross-entropy of sigmoids is that of their fractions`() {
    let rows: [[Double]] = [[0.5, -2, 3, 0], [-30, 1, -1, 0], [0, 0, 0, 0]]
    let classes = [2, 0, 1]
    let expected = zip(rows, classes).map { row, own in
      let sigmoids = row.map { 1 / (1 + Foundation.exp(-$0)) }
      return -Foundation.log(sigmoids[own] / sigmoids.reduce(0, +))
    }
    let logits = Tensor([3, 4], rows.joined().map { Float($0) }).asVariable
    let value = NormalizedSigmoidCrossEntropy()(logits: logits, classes: classes)
    #expect(abs(Double(value.scalar) - expected.reduce(0, +) / 3) < 1e-5)
    // At zero, where the largest term changes, the gradient of each logit is (1 - sigmoid) (fraction - label), over
    // three samples.
    let slope = gradient(of: value, wrt: [logits])[0].array[8..<12]
    for (found, wanted) in zip(slope, [0.125, -0.375, 0.125, 0.125]) {
      #expect(abs(Double(found) - wanted / 3) < 1e-6)
    }
  }

  /// Ten images look alike. In the group of these offsets, nine of them are of the second class, although it is as
  /// frequent as the first among such images in general. Equal logits are then the optimum.
  @Test func `losses with offsets gain nothing from the group`() {
    let offsets = Array(repeatElement([0, Foundation.log(Float(9))], count: 10).joined())
    let adjusted: [any ClassificationLoss] = [
      CrossEntropy(offsets: offsets), CrossEntropy(labelSmoothing: 0.2, offsets: offsets),
      NormalizedSigmoidCrossEntropy(offsets: offsets),
    ]
    for loss in adjusted {
      let logits = Tensor([10, 2], [Float](repeating: 0.5, count: 20)).asVariable
      let slopes = gradient(of: loss(logits: logits, classes: (0..<10).map { min($0, 1) }), wrt: [logits])[0].array
      #expect(abs(stride(from: 1, to: 20, by: 2).reduce(0) { $0 + slopes[$1] }) < 1e-6, "\(loss)")
    }
  }

  private static let weights: [Float] = [0.5, 2, 1, 4]

  private let weightedLosses: [any ClassificationLoss] = [
    CrossEntropy(classWeights: weights), NormalizedSigmoidCrossEntropy(classWeights: weights),
    SigmoidMeanSquaredError(classWeights: weights),
  ]

  /// PyTorch's `CrossEntropyLoss(weight=...)`: the sum of each sample's loss times the weight of its class, divided by
  /// the sum of these weights.
  @Test func `class weights give the weighted mean`() {
    let logits = TensorRecipe([3, 4], seed: 1, scale: 2).tensor
    let classes = [0, 3, 1]
    for (loss, weightedLoss) in zip(losses, weightedLosses) {
      let single = classes.indices.map { row in
        let own = Tensor([1, 4], Array(logits.array[row * 4..<(row + 1) * 4]))
        return loss(logits: own, classes: [classes[row]]).scalar
      }
      let expected = (0.5 * single[0] + 4 * single[1] + 2 * single[2]) / 6.5
      #expect(abs(weightedLoss(logits: logits, classes: classes).scalar - expected) < 1e-5)
      // The scale of the weights doesn't matter, so one sample has the same loss with any weight.
      let one = Tensor([1, 4], Array(logits.array[..<4]))
      #expect(weightedLoss(logits: one, classes: [2]).scalar == loss(logits: one, classes: [2]).scalar)
    }
  }

  struct SmoothingCase: Decodable {
    let logits: TensorRecipe
    let labels: [Int]
    let smoothing: Double
    let weights: [Float]?
    let value: Double
    let gradient: GoldenTensor
  }

  @Test func `label smoothing agrees with PyTorch`() throws {
    let cases: [SmoothingCase] = try Golden.load("label_smoothing", from: .module)
    #expect(cases.count == 3)
    for example in cases {
      let logits = example.logits.tensor.asVariable
      let loss = CrossEntropy(classWeights: example.weights, labelSmoothing: example.smoothing)
      let value = loss(logits: logits, classes: example.labels)
      #expect(abs(Double(value.scalar) - example.value) < 1e-5 * example.value)
      #expect(relativeError(gradient(of: value, wrt: [logits])[0], example.gradient) < 1e-5)
    }
  }

  @Test func `derivatives agree with finite differences to second order`() {
    let logits = TensorRecipe([3, 4], seed: 1, scale: 2).tensor
    for loss in losses + weightedLosses + [CrossEntropy(classWeights: Self.weights, labelSmoothing: 0.25)] {
      #expect(DerivativeCheck().failures(at: [logits]) { loss(logits: $0[0], classes: [0, 3, 1]) } == [])
    }
  }

  @Test func `losses of huge logits are finite`() {
    let logits = Tensor([2, 2], [1e4, -1e4, -1e4, 1e4]).asVariable
    for loss in losses {
      for classes in [[0, 1], [1, 0]] {
        let value = loss(logits: logits, classes: classes)
        #expect(value.buffer.isFinite)
        #expect(gradient(of: value, wrt: [logits])[0].buffer.isFinite)
      }
    }
  }
}
