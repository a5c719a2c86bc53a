import Foundation

/// A Gaussian process that is conditioned on the results of trials (Rasmussen and Williams, "Gaussian Processes for
/// Machine Learning", 2006, algorithm 2.1).
///
/// The signal variance is set to its maximum-likelihood estimate (concentrated likelihood; Jones, Schonlau and Welch,
/// 1998).
package struct GaussianProcess {
  private let points: [[Double]]
  private let kernel: MaternKernel

  /// The lower triangular Cholesky factor L of the points' covariance matrix. Row i stores only its first i + 1
  /// elements.
  private var factor: [[Double]] = []

  /// L^-1 times the values of the finished trials.
  private var whitenedValues: [Double] = []

  private var functionVariance = 0.0

  /// - Parameters:
  ///   - points: the points of the finished trials, followed by the points of the running trials. A running trial is
  ///     treated as if its result were the posterior mean, so it only reduces the posterior variance.
  ///   - values: the objective values of the finished trials, centered at 0.
  package init(points: [[Double]], values: [Double], kernel: MaternKernel) {
    self.points = points
    self.kernel = kernel
    for (index, point) in points.enumerated() {
      let row = whitened(points[..<index].map { kernel.correlation(point, $0) })
      factor.append(row + [max(1 + kernel.noise - dot(row, row), kernel.noise).squareRoot()])
    }
    whitenedValues = whitened(values)
    // The lower limit keeps the variance positive even if all objective values are equal.
    functionVariance = max(dot(whitenedValues, whitenedValues) / Double(values.count), 1e-12)
  }

  /// Returns the posterior mean and variance of the objective at a point.
  package func prediction(at point: [Double]) -> (mean: Double, variance: Double) {
    let row = whitened(points.map { kernel.correlation(point, $0) })
    return (dot(whitenedValues, row), functionVariance * (1 - dot(row, row)))
  }

  /// The gradient of the log marginal likelihood with respect to `[log(lengthScales[0]), ..., log(noise)]` (Rasmussen
  /// and Williams, equation 5.9).
  package var logLikelihoodGradient: [Double] {
    let trials = whitenedValues.indices
    // The columns of L^-1. Their dot products are the elements of the inverse covariance.
    let columns = trials.map { trial in whitened(trials.map { $0 == trial ? 1 : 0 }) }
    let weights = columns.map { dot($0, whitenedValues) }

    func slope(_ row: Int, _ column: Int) -> Double {
      weights[row] * weights[column] / functionVariance - dot(columns[row], columns[column])
    }

    var gradient = kernel.lengthScales.map { _ in 0.0 }
    for row in trials {
      for column in 0..<row {
        kernel.addGradient(points[row], points[column], times: slope(row, column), to: &gradient)
      }
    }
    return gradient + [trials.reduce(0) { $0 + slope($1, $1) } * kernel.noise / 2]
  }

  /// Returns L^-1 times a vector, by forward substitution. A vector of n elements uses the top left n x n block of L.
  private func whitened(_ vector: [Double]) -> [Double] {
    var result: [Double] = []
    result.reserveCapacity(vector.count)
    for (index, element) in vector.enumerated() {
      result.append((element - dot(result, factor[index])) / factor[index][index])
    }
    return result
  }
}

/// Returns the dot product of `a` and the first `a.count` elements of `b`.
private func dot(_ a: [Double], _ b: [Double]) -> Double {
  a.indices.reduce(0) { $0 + a[$1] * b[$1] }
}
