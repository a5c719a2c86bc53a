import Autodiff
import Kernels
import Randomness

/// The first principal components of some standardized features.
package struct PrincipalSubspace: Codable, Sendable {
  private let mean: PackedFloats

  /// The factor that gives each feature the variance 1.
  private let scale: PackedFloats

  /// Orthonormal vectors, each with a value per feature.
  private let components: [PackedFloats]

  /// Components that have not converged by then explain about as much as the ones that they are mixed with.
  private static let iterationCount = 6

  /// Finds the components by subspace iteration (Halko et al., SIAM Review 53, 2011).
  /// - Parameters:
  ///   - rows: at least one, all of the same length.
  ///   - componentCount: there are fewer if the rows span fewer dimensions.
  package init(of rows: [[Float]], componentCount: Int) {
    // A device would take longer for so few numbers.
    (mean, scale, components) = onCPU {
      let width = rows[0].count
      let features = Tensor([rows.count, width], rows.flatMap(\.self))
      let (mean, scale) = features.channelStandardization
      let standardized = features.addingBias(-mean).channelAffine(scale: scale)
      var random = RandomGenerator(seed: 0)
      var basis = (0..<componentCount).map { _ in random.uniforms(width, in: -1...1) }
      for _ in 0..<Self.iterationCount where !basis.isEmpty {
        let vectors = Tensor([basis.count, width], basis.flatMap(\.self))
        let coordinates = matrixProduct(vectors, standardized, transposesRight: true)
        basis = Self.orthonormalized(matrixProduct(coordinates, standardized).array.rows(ofLength: width))
      }
      return (PackedFloats(mean.array), PackedFloats(scale.array), basis.map(PackedFloats.init))
    }
  }

  var featureCount: Int { mean.values.count }

  /// Returns the root mean square of the part of some standardized features that the components do not explain.
  package func distance(to features: [Float]) -> Double {
    var residual = features.indices.map { Double(features[$0] - mean.values[$0]) * Double(scale.values[$0]) }
    for component in components {
      residual.removeProjection(onto: component.values)
    }
    return residual.length / Double(featureCount).squareRoot()
  }

  /// Whether the subspace, which may come from a file, has consistent sizes.
  var isValid: Bool { featureCount > 0 && ([scale] + components).allSatisfy { $0.values.count == featureCount } }

  /// Applies the Gram-Schmidt process, and leaves out vectors that differ from the earlier ones only by rounding.
  private static func orthonormalized(_ vectors: [[Float]]) -> [[Float]] {
    var basis: [[Float]] = []
    for vector in vectors {
      var residual = vector.map(Double.init)
      let minLength = 1e-5 * residual.length
      for earlier in basis {
        residual.removeProjection(onto: earlier)
      }
      let length = residual.length
      if length > minLength { basis.append(residual.map { Float($0 / length) }) }
    }
    return basis
  }
}

extension [Double] {
  fileprivate var length: Double { reduce(0) { $0 + $1 * $1 }.squareRoot() }

  fileprivate mutating func removeProjection(onto unitVector: [Float]) {
    var product = 0.0
    for index in indices {
      product += self[index] * Double(unitVector[index])
    }
    for index in indices {
      self[index] -= product * Double(unitVector[index])
    }
  }
}
