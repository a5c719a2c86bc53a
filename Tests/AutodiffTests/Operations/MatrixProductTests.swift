import Autodiff
import Kernels
import TestKit
import Testing

/// The gradients of a product are products with transposes, whose gradients cover all other combinations.
@Suite(.onAllDevices) struct MatrixProductTests {
  @Test func `all transposes are correct to third order`() {
    let found = DerivativeCheck(maxOrder: 3).failures(
      at: [
        TensorRecipe([2, 3], seed: 1).tensor, TensorRecipe([3, 4], seed: 2).tensor,
        TensorRecipe([2, 4], seed: 3).tensor,
      ]
    ) { inputs in
      let a = inputs[0].requiringGradient
      let b = inputs[1].requiringGradient
      let c = inputs[2]
      let product = matrixProduct(a, b)
      let slopes = gradient(of: product, wrt: [a, b], cotangent: c * product)
      return (slopes[0] * slopes[0]).sum() + (slopes[1] * a.sum()).sum()
    }
    #expect(found == [])
  }

  /// With more rows than the CPU multiplies at once.
  @Test func `a bias is added to each row`() {
    let x = TensorRecipe([600, 3], seed: 4).tensor.asVariable
    let weights = TensorRecipe([3, 5], seed: 5).tensor
    let bias = TensorRecipe([5], seed: 6).tensor.asVariable
    let fused = matrixProduct(x, weights, bias: bias)
    let separate = matrixProduct(x, weights).addingBias(bias)
    #expect(fused.buffer.array == separate.buffer.array)
    let gradients = [fused, separate].map { sum in
      gradient(of: (sum * sum).sum(), wrt: [x, bias]).map(\.buffer.array)
    }
    #expect(gradients[0] == gradients[1])
  }
}
