import Attribution
import Autodiff
import Foundation
import Kernels
import Networks
import TestKit
import Testing

/// The objective of a small network: its value and its gradient with respect to every weight, including second-order
/// terms.
@Suite(.onAllDevices) struct ObjectiveTests {
  struct Case: Decodable {
    let network: TinyNetwork
    let classification: String
    let loss: String
    let method: String
    let layers: [String]
    let explained: String
    let weight: Double
    let outside: [TensorRecipe]
    let value: Double
    let norms: [Double]
    let gradients: [String: GoldenTensor]

    var name: String { "\(classification) + \(weight) \(loss) of \(method) at \(layers), \(explained) class" }

    func objective() throws -> Objective {
      Objective(
        classification: try classificationLoss(classification),
        terms: [Objective.WeightedLoss(try explanationLoss(), weight: weight)])
    }

    private func explanationLoss() throws -> any ExplanationLoss {
      if loss == "right_reasons" { return RightReasonsLoss() }
      return MapFunctionLoss(
        try mapFunction(loss), method: try attributionMethod(method),
        explainsPredictedClass: explained == "predicted", layers: layers)
    }

    /// The mask with the rows and columns of a map.
    func outside(of geometry: MapGeometry) -> Tensor {
      let sizes = [geometry.rows.cellCount, geometry.columns.cellCount]
      return outside.first { Array($0.shape[1...]) == sizes }?.tensor ?? Tensor(repeating: .nan, Shape([1] + sizes))
    }

    /// The objective as a function of all weights, in the order of their names.
    func function() throws -> ([Tensor]) -> Tensor {
      let network = network.network
      let objective = try objective()
      let names = self.network.weights.names
      let images = self.network.batch
      return { tensors in
        let outputs = network(
          images, Parameters(Array(zip(names, tensors))), layers: objective.layers,
          needsInputGradients: objective.needsInputGradients)
        return objective(TrainingBatch(outputs, classes: self.network.labels, outside: outside(of:)))
      }
    }

    var weights: [Tensor] { network.weights.names.map { network.weights[$0] } }
  }

  private func cases() throws -> [Case] {
    try Golden.load("objectives", from: .module)
  }

  @Test func `value and gradients agree with PyTorch`() throws {
    let cases = try cases()
    #expect(cases.count == 15)
    for example in cases {
      let variables = example.weights.map(\.asVariable)
      let value = try example.function()(variables)
      #expect(value.shape == .scalar)
      #expect(abs(Double(value.scalar) - example.value) < 1e-5 * example.value, "\(example.name)")
      let gradients = gradient(of: value, wrt: variables, isDifferentiable: false)
      for (name, slope) in zip(example.network.weights.names, gradients) {
        let expected = try #require(example.gradients[name])
        #expect(relativeError(slope, expected) < 2e-5, "\(name) of \(example.name)")
      }
    }
  }

  /// Small steps, since the map jumps if a unit becomes active or inactive between them.
  private let check = DerivativeCheck(maxOrder: 1, step: 0x1p-11, tolerance: 1e-2)

  /// The heatmap losses of single samples add up to that of the batch.
  @Test func `samples without a mask have no heatmap loss`() throws {
    for one in try cases() {
      let objective = try one.objective()
      let outputs = one.network.network(
        one.network.batch, one.network.weights.requiringGradients(for: one.network.weights.names),
        layers: objective.layers,
        needsInputGradients: objective.needsInputGradients)
      let labels = one.network.labels

      func loss(_ hasMask: [Bool]?) -> Double {
        Double(
          objective(
            TrainingBatch(outputs, classes: labels, hasMask: hasMask, outside: one.outside(of:))
          ).scalar)
      }

      let classification = Double(objective.classification(logits: outputs.logits, classes: labels).scalar)
      #expect(loss(labels.map { _ in false }) == classification)
      #expect(abs(loss(labels.map { _ in true }) - loss(nil)) <= 1e-6 * abs(loss(nil)))
      let parts = labels.indices.map { own in loss(labels.indices.map { $0 == own }) - classification }
      let whole = loss(nil) - classification
      #expect(abs(parts.reduce(0, +) - whole) <= 1e-5 * max(1, abs(whole)), "\(one.name)")
    }
  }

  @Test func `gradients agree with finite differences of the whole loss`() throws {
    for example in try cases() {
      let found = check.failures(at: example.weights, try example.function())
      #expect(found == [], "\(example.name)")
    }
  }

  /// With the gradient in the map treated as a constant, finite differences disagree for the weights between the
  /// attribution layer and the logits.
  @Test func `missing second-order term is detected`() throws {
    for example in try cases() where example.layers.count == 1 {
      let network = example.network.network
      let names = example.network.weights.names
      let method = try attributionMethod(example.method)
      let loss = try mapFunction(example.loss)
      let classification = try classificationLoss(example.classification)
      let found = check.failures(at: example.weights) { tensors in
        let outputs = network(
          example.network.batch, Parameters(Array(zip(names, tensors))), layers: example.layers)
        let activations = outputs.activations(of: example.layers[0])
        let classes = example.explained == "predicted" ? outputs.predictedClasses : example.network.labels
        let slope = outputs.classGradients(of: classes, wrt: [activations], isDifferentiable: false)[0]
        let map = method.map(activations: activations, gradient: slope)
        return classification(logits: outputs.logits, classes: example.network.labels)
          + loss.losses(map: map, outside: example.outside[0].tensor).mean() * Float(example.weight)
      }
      let after = names.drop { $0 != example.layers[0] + "/bias" }.filter { $0.hasSuffix("/kernel") }
      let foundIn = after.filter { name in
        found.contains { $0.contains("input \(names.firstIndex(of: name) ?? -1):") }
      }
      #expect(foundIn.count >= 2, "\(foundIn) of \(after), \(example.name)")
    }
  }

  /// The gradient flows through the input gradient; if that was a constant, all gradients would be zero.
  @Test func `right for the right reasons has a gradient for every kernel`() throws {
    let example = try #require(try cases().first { $0.loss == "right_reasons" })
    let network = example.network.network
    let weights = example.network.weights
    let tracked = weights.requiringGradients(for: weights.names)
    let outputs = network(example.network.batch, tracked, needsInputGradients: true)
    let batch = TrainingBatch(outputs, classes: example.network.labels, outside: example.outside(of:))
    let loss = RightReasonsLoss()(batch, CrossEntropy(), Tensor(repeating: 0, .scalar))
    for name in weights.names where name.hasSuffix("/kernel") {
      #expect(gradient(of: loss, wrt: [tracked[name]])[0].array.contains { $0 != 0 }, "\(name)")
    }
  }

  @Test func `gradient norms agree with PyTorch`() throws {
    for example in try cases() {
      let network = example.network.network
      let weights = example.network.weights
      let objective = try example.objective()
      let tracked = weights.requiringGradients(for: weights.names)
      let outputs = network(
        example.network.batch, tracked, layers: objective.layers, needsInputGradients: objective.needsInputGradients)
      let batch = TrainingBatch(outputs, classes: example.network.labels, outside: example.outside(of:))
      let norms = objective.gradientNorms(
        logits: outputs.logits, classes: batch.classes, batches: objective.terms.map { _ in batch },
        parameters: weights.names.map { tracked[$0] })
      #expect(relativeError([Float(norms.classification)], [example.norms[0]]) < 1e-5, "\(example.name)")
      #expect(relativeError([Float(norms.heatmap)], [example.norms[1]]) < 1e-5, "\(example.name)")
      let ratio = try #require(norms.ratio)
      #expect(abs(ratio - norms.heatmap / norms.classification) < 1e-12)
    }
  }

  @Test func `heatmap loss with weight 0 is not computed`() throws {
    let example = try #require(try cases().first)
    let tracked = example.network.weights.requiringGradients(for: example.network.weights.names)
    let outputs = example.network.network(example.network.batch, tracked)
    let classification = CrossEntropy()
    let expected = classification(logits: outputs.logits, classes: example.network.labels).scalar
    let zero = Objective.WeightedLoss(MapFunctionLoss(PaperLoss(), method: HiResCAM()), weight: 0)
    for terms in [[], [zero], [Objective.WeightedLoss(RightReasonsLoss(), weight: 0)]] {
      let objective = Objective(classification: classification, terms: terms)
      #expect(objective.layers.isEmpty && !objective.needsInputGradients)
      let batch = TrainingBatch(outputs, classes: example.network.labels) { _ in example.outside[0].tensor }
      #expect(objective(batch).scalar == expected)
      let norms = objective.gradientNorms(
        logits: outputs.logits, classes: batch.classes, batches: objective.terms.map { _ in batch },
        parameters: tracked.names.map { tracked[$0] })
      #expect(norms.heatmap == 0 && norms.ratio == 0 && norms.classification > 0)
    }
  }

  @Test func `attribution layer is the default layer`() throws {
    let example = try #require(try cases().first)
    let network = example.network.network
    let values = [[], network.attributionLayers].map { layers in
      let loss = MapFunctionLoss(PaperLoss(), method: GradCAM(), explainsPredictedClass: true, layers: layers)
      let objective = Objective(classification: CrossEntropy(), terms: [.init(loss, weight: 1)])
      let outputs = network(example.network.batch, example.network.weights, layers: layers)
      let batch = TrainingBatch(outputs, classes: example.network.labels) { _ in example.outside[0].tensor }
      return objective(batch).scalar
    }
    #expect(values[0] == values[1])
  }
}
