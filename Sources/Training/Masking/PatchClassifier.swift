import Autodiff
import Foundation
import Statistics

/// Logistic regression on the features of patches, which tells two kinds of patches apart.
package struct PatchClassifier: Sendable {
  package struct Example {
    /// The number of the patch, among the patches of all images.
    package var patch: Int

    package var isPositive: Bool
    package var weight: Double

    package init(patch: Int, isPositive: Bool, weight: Double) {
      self.patch = patch
      self.isPositive = isPositive
      self.weight = weight
    }
  }

  /// The last one is the bias.
  private let weights: [Double]

  /// - Parameters:
  ///   - examples: some of each kind.
  ///   - penalty: the penalty on the squared weights, as 1 / C in scikit-learn.
  package init(_ features: PatchFeatures, _ examples: [Example], penalty: Double) {
    // The last input is 1, for the bias, which is not penalized.
    let size = PatchFeatures.dimension + 1
    let inputs = Tensor([examples.count, size], examples.flatMap { features.features(ofPatch: $0.patch) + [1] })
    var weights = [Double](repeating: 0, count: size)

    func sums(_ tensor: Tensor) -> [Double] {
      matrixProduct(inputs, tensor, transposesLeft: true).array.map(Double.init)
    }

    // Newton's method needs few steps for so few weights.
    for _ in 0..<25 {
      let scores = matrixProduct(inputs, Tensor([size, 1], weights.map(Float.init)))
      let probabilities = scores.array.map { 1 / (1 + exp(-$0)) }
      let errors = zip(examples, probabilities).map { Float($0.weight) * ($1 - ($0.isPositive ? 1 : 0)) }
      let variances = zip(examples, probabilities).map { Float($0.weight) * max($1 * (1 - $1), 1e-9) }
      var gradient = sums(Tensor([examples.count, 1], errors))
      var curvature = sums(inputs * Tensor([examples.count, 1], variances))
      for index in 0..<size {
        let factor = index < size - 1 ? penalty : 1e-6
        gradient[index] += factor * weights[index]
        curvature[index * size + index] += factor
      }
      let step = solution(of: curvature, gradient)
      // A full step may go too far while the probabilities are near 0 or 1.
      let length = step.reduce(0) { $0 + $1 * $1 }.squareRoot()
      let scale = min(1, 20 / max(length, 1e-12))
      for index in weights.indices {
        weights[index] -= scale * step[index]
      }
      if length < 1e-3 { break }
    }
    self.weights = weights
  }

  /// Returns the score of a patch, which is positive if the patch is more like the positive examples.
  package func score(_ features: ArraySlice<Float>) -> Float {
    var sum = weights[PatchFeatures.dimension]
    for (feature, weight) in zip(features, weights) {
      sum += Double(feature) * weight
    }
    return Float(sum)
  }
}
