import Foundation

/// The Matérn kernel of smoothness 5/2, with a length scale per dimension. The kernel models objectives that are twice
/// differentiable, which most losses are.
///
/// In an unordered categorical dimension, the distance between any two different categories is 1 (Hutter et al., 2011,
/// "Sequential model-based optimization for general algorithm configuration").
package struct MaternKernel {
  /// The distance over which the correlation decays, for each dimension.
  package var lengthScales: [Double]

  /// The variance of the observation noise, divided by the signal variance.
  package var noise: Double

  /// For each dimension, `true` if its values are numbers, and `false` if they are unordered categories.
  package let areOrdered: [Bool]

  package init(lengthScales: [Double], noise: Double, areOrdered: [Bool]) {
    self.lengthScales = lengthScales
    self.noise = noise
    self.areOrdered = areOrdered
  }

  /// Returns the squared Euclidean distance between two points, after dividing each dimension by its length scale.
  func squaredDistance(_ a: [Double], _ b: [Double]) -> Double {
    a.indices.reduce(0) { $0 + squaredDistance(a[$1], b[$1], inDimension: $1) }
  }

  /// Returns the correlation of two points: (1 + s + s^2 / 3) exp(-s), with s = sqrt(5 * squaredDistance(a, b)).
  package func correlation(_ a: [Double], _ b: [Double]) -> Double {
    let s = (5 * squaredDistance(a, b)).squareRoot()
    return (1 + s + s * s / 3) * exp(-s)
  }

  /// Adds `factor * d correlation(a, b) / d log(lengthScales[i])` to `gradient[i]`, for each dimension i.
  func addGradient(_ a: [Double], _ b: [Double], times factor: Double, to gradient: inout [Double]) {
    let s = (5 * squaredDistance(a, b)).squareRoot()
    let slope = factor * 5 / 3 * (1 + s) * exp(-s)
    for index in a.indices {
      gradient[index] += slope * squaredDistance(a[index], b[index], inDimension: index)
    }
  }

  private func squaredDistance(_ a: Double, _ b: Double, inDimension index: Int) -> Double {
    let distance = (areOrdered[index] || a == b ? a - b : 1) / lengthScales[index]
    return distance * distance
  }
}

extension MaternKernel {
  /// Fits the length scales and the noise to the results of trials, by maximum a posteriori estimation with log-normal
  /// priors. The prior length scales grow with the number of dimensions (Hvarfner, Hellsten and Nardi, 2024, "Vanilla
  /// Bayesian optimization performs great in high dimensions").
  /// - Parameter values: the objective value at each of `points`, centered at 0.
  init(fitting values: [Double], at points: [[Double]], areOrdered: [Bool]) {
    let diagonal = Double(areOrdered.count).squareRoot()
    let priorMeans = areOrdered.map { log(($0 ? 0.3 : 0.7) * diagonal) } + [log(0.003)]
    let priorVariances = areOrdered.map { _ in 1.0 } + [9]

    func kernel(_ logarithms: [Double]) -> MaternKernel {
      // Without any noise, the covariance of close points would be singular.
      let noise = max(exp(logarithms[areOrdered.count]), 1e-7)
      return MaternKernel(lengthScales: logarithms.dropLast().map(exp), noise: noise, areOrdered: areOrdered)
    }

    // Rprop (Riedmiller and Braun, 1993) needs only the signs of the gradient, and no line search.
    var logarithms = priorMeans
    var steps = priorMeans.map { _ in 0.0 }
    for _ in 0..<25 {
      let gradient = GaussianProcess(points: points, values: values, kernel: kernel(logarithms)).logLikelihoodGradient
      for index in logarithms.indices {
        let slope = gradient[index] - (logarithms[index] - priorMeans[index]) / priorVariances[index]
        let size = steps[index] == 0 ? 0.4 : abs(steps[index]) * (slope * steps[index] > 0 ? 1.2 : 0.5)
        steps[index] = Double(signOf: slope, magnitudeOf: min(size, 1))
        logarithms[index] += steps[index]
      }
    }
    self = kernel(logarithms)
  }
}
