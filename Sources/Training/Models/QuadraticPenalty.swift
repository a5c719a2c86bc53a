import Autodiff
import Kernels

/// A penalty on the kernel of a linear head that keeps its training convex: the sum of wᵀ M w over the classes, where w
/// are the weights of a class. It is a ridge penalty with another matrix than the identity (Tikhonov regularization).
package struct QuadraticPenalty {
  /// The largest number of inputs, since the matrix has a row and a column for each.
  package static let maxInputs = 8192

  private let matrix: Tensor

  /// - Parameter matrix: M, channels x channels, symmetric and positive semidefinite.
  package init(matrix: Tensor) {
    self.matrix = matrix
  }

  /// Returns the penalty as a scalar.
  /// - Parameter kernel: inputs x classes. If the inputs are the channels of several regions, each is penalized alike.
  package func callAsFunction(_ kernel: Tensor) -> Tensor {
    let channels = matrix.shape[0]
    let terms = stride(from: 0, to: kernel.shape[0], by: channels).map { first in
      let weights = kernel.sliced(first..<first + channels, axis: 0)
      return (weights * matrixProduct(matrix, weights)).sum()
    }
    return terms.total
  }
}
