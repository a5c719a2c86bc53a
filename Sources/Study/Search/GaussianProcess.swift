import Foundation

/// A Gaussian process at a number of points (Rasmussen and Williams, "Gaussian Processes for Machine Learning", 2006).
/// The first points belong to trials. The process is updated by one trial after the other, as in a Kalman filter.
package struct GaussianProcess {
  package struct Kernel {
    /// The distance over which correlation decays, for each dimension.
    package var lengthScales: [Double]

    /// The variance of a trial's noise, relative to the variance of the function.
    package var noise: Double

    package init(lengthScales: [Double], noise: Double) {
      self.lengthScales = lengthScales
      self.noise = noise
    }

    /// Matern kernel of smoothness 5/2: (1 + s + s^2 / 3) exp(-s) with s = sqrt(5) r for a distance r in length scales.
    /// Samples of the process are twice differentiable, as losses mostly are.
    fileprivate func correlation(_ a: [Double], _ b: [Double]) -> Double {
      var square = 0.0
      for axis in a.indices {
        let distance = (a[axis] - b[axis]) / lengthScales[axis]
        square += distance * distance
      }
      let s = (5 * square).squareRoot()
      return (1 + s + s * s / 3) * exp(-s)
    }
  }

  /// The expected value of the function at each point.
  package private(set) var means: [Double]

  package private(set) var variances: [Double]

  /// The logarithm of the probability density of the values, given the kernel.
  package let logLikelihood: Double

  /// The function's variance is the most likely one (concentrated likelihood; Jones, Schonlau and Welch, 1998).
  /// - Parameters:
  ///   - points: the points of finished trials, of running trials, and any others.
  ///   - values: the values of the finished trials, minus their mean.
  package init(points: [[Double]], values: [Double], runningCount: Int = 0, kernel: Kernel) {
    means = Array(repeating: 0, count: points.count)
    variances = Array(repeating: 1, count: points.count)
    // Each row has the covariances of one trial with all points.
    let trials = 0..<values.count + runningCount
    var covariances = trials.map { trial in points.map { kernel.correlation(points[trial], $0) } }
    var squaredError = 0.0
    var logDeterminant = 0.0
    for trial in trials {
      let row = covariances[trial]
      let variance = row[trial] + kernel.noise
      if trial < values.count {
        let error = values[trial] - means[trial]
        squaredError += error * error / variance
        logDeterminant += log(variance)
        for point in points.indices {
          means[point] += row[point] / variance * error
        }
      }
      for point in points.indices {
        variances[point] -= row[point] * row[point] / variance
      }
      for later in (trial + 1)..<trials.count {
        let factor = row[later] / variance
        for point in points.indices {
          covariances[later][point] -= factor * row[point]
        }
      }
    }
    let count = Double(values.count)
    // Not zero if all values are equal.
    let scale = max(squaredError / count, 1e-12)
    variances = variances.map { $0 * scale }
    logLikelihood = -(count * (log(2 * Double.pi * scale) + 1) + logDeterminant) / 2
  }
}
