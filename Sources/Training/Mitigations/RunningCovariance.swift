import Autodiff
import Kernels

/// The covariance of rows that arrive in batches, in memory that does not grow with their number. Each batch is
/// centered before it is merged, so that large means cost no precision (Chan, Golub and LeVeque, 1979).
package struct RunningCovariance {
  /// The number of rows, their mean as 1 x channels, and the sum of the outer products of their deviations from it.
  private var moments: (count: Float, mean: Tensor, scatter: Tensor)?

  package init() {}

  /// The population covariance, channels x channels; `nil` without rows.
  package var value: Tensor? { moments.map { $0.scatter * (1 / $0.count) } }

  /// - Parameter rows: samples x channels, with at least one sample.
  package mutating func add(_ rows: Tensor) {
    let count = Float(rows.shape[0])
    let mean = rows.channelMoments.0.reshaped([1, rows.shape[1]])
    let deviations = rows - mean
    let scatter = matrixProduct(deviations, deviations, transposesLeft: true)
    guard let earlier = moments else {
      moments = (count, mean, scatter)
      return
    }
    let total = earlier.count + count
    let shift = mean - earlier.mean
    let between = matrixProduct(shift * (earlier.count * count / total), shift, transposesLeft: true)
    moments = (total, earlier.mean + shift * (count / total), earlier.scatter + scatter + between)
  }
}
