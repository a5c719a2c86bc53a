import Attribution
import Autodiff
import Foundation
import Kernels
import Networks
import TestKit
import Testing

/// Compares losses against shortcut learning with the code published for them (`scripts/golden/shortcut_losses.py`).
@Suite(.onAllDevices) struct ShortcutLossTests {
  private struct Case: Decodable {
    let loss: String
    let network: TinyNetwork
    let region: GoldenTensor

    /// The published code's value: the sum over the batch for losses on gradients, and the mean for losses on
    /// probabilities.
    let value: Double

    let gradients: [String: GoldenTensor]

    func explanationLoss() throws -> any ExplanationLoss {
      let loss = try #require(namedLosses.first { $0.name == self.loss }).init()
      return try #require(loss as? any ExplanationLoss)
    }

    var isSum: Bool { loss == "right_reasons" || loss == "better_reasons" }

    /// The loss as a function of all weights, in the order of their names.
    func function() throws -> ([Tensor]) -> Tensor {
      let loss = try explanationLoss()
      let names = network.weights.names
      let classification = CrossEntropy()
      return { tensors in
        let parameters = Parameters(Array(zip(names, tensors)))
        let outputs = network.network(network.batch, parameters, needsInputGradients: true)
        let batch = TrainingBatch(
          outputs, classes: network.labels, model: .init(network.network, parameters, trainedParameterNames: names)
        ) { Tensor([network.labels.count, $0.rows.cellCount, $0.columns.cellCount], region.values.map { Float($0) }) }
        let classes = classification(logits: outputs.logits, classes: network.labels)
        return loss(batch, classification, classes) * (isSum ? Float(network.labels.count) : 1)
      }
    }
  }

  @Test func `values and gradients agree with the published code`() throws {
    let cases = try Golden<Case>.load("shortcuts", from: .module)
    #expect(cases.map(\.loss) == ["right_reasons", "better_reasons", "adversarial"])
    for example in cases {
      let variables = example.network.weights.names.map { example.network.weights[$0].asVariable }
      let value = try example.function()(variables)
      #expect(abs(Double(value.scalar) - example.value) < 1e-4 * example.value, "\(example.loss)")
      let gradients = gradient(of: value, wrt: variables, isDifferentiable: false)
      let largest = example.gradients.values.flatMap(\.values).map(abs).max() ?? 0
      for (name, found) in zip(example.network.weights.names, gradients) {
        let expected = try #require(example.gradients[name])
        let difference = zip(found.array, expected.values).map { abs(Double($0) - $1) }.max() ?? .infinity
        #expect(found.shape.sizes == expected.shape && difference < 1e-4 * largest, "\(name) of \(example.loss)")
      }
    }
  }

  private struct MapCase: Decodable {
    let loss: String
    let maps: TensorRecipe

    /// The irrelevant region for one loss, and the relevant one for the other.
    let mask: TensorRecipe

    let value: Double
  }

  @Test func `formulas of the manual agree with the published code`() throws {
    let cases = try Golden<MapCase>.load("shortcut_maps", from: .module)
    #expect(cases.map(\.loss) == ["right_reasons_map", "hint"])
    for example in cases {
      let isHint = example.loss == "hint"
      let loss = try manualFormula(example.loss)
      let map = example.maps.tensor.reshaped([3, 4, 5])
      let mask = example.mask.tensor.reshaped([3, 4, 5])
      let value = loss.losses(map: map, outside: isHint ? 1 - mask : mask).sum().scalar
      #expect(abs(Double(value) - example.value) < 1e-4 * example.value, "\(example.loss)")
    }
  }

  private struct ActivationCase: Decodable {
    let maps: GoldenTensor
    let region: GoldenTensor
    let threshold: Double
    let fractions: [Double]
  }

  @Test func `wrong-reasons metric agrees with the published code`() throws {
    for example in try Golden<ActivationCase>.load("wrong_reasons", from: .module) {
      let rows = example.maps.shape[1]
      let columns = example.maps.shape[2]
      let upsampling = BilinearUpsampling(rows: rows, columns: columns, height: rows, width: columns)
      for (image, fraction) in example.fractions.enumerated() {
        let pixels = image * rows * columns..<(image + 1) * rows * columns
        let map = try #require(
          UpsampledMap(example.maps.values[pixels].map { Float($0) }, upsampling: upsampling))
        let masks = ImageMasks(inside: example.region.values[pixels].map { $0 == 0 })
        let found = Quantity.wrongReasons.value?(MaskedHeatmap(map, masks, meanValue: Float(example.threshold)))
        #expect(abs(try #require(found) - fraction) < 1e-4)
      }
    }
  }
}
