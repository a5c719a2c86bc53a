import Autodiff
import Kernels
import TestKit
import Testing

@Suite(.onAllDevices) struct GradientTests {
  @Test func `gradients of repeated uses are summed`() {
    let x = Tensor([3], [1, 2, 3]).asVariable
    #expect(gradient(of: x * x + x, wrt: [x])[0].array == [3, 5, 7])
    #expect(gradient(of: x, wrt: [x])[0].array == [1, 1, 1])
  }

  @Test func `gradient is zero if the output does not depend on the variable`() {
    let x = Tensor([2], [1, 2]).asVariable
    let y = Tensor([3], [1, 2, 3]).asVariable
    let slopes = gradient(of: (x * 2).sum(), wrt: [x, y])
    #expect(slopes[0].array == [2, 2])
    #expect(slopes[1].array == [0, 0, 0] && slopes[1].shape == [3])
    #expect(gradient(of: Tensor(4), wrt: [x])[0].array == [0, 0])
  }

  @Test func `gradient with respect to an intermediate result`() {
    let x = Tensor([2], [1, 2]).asVariable
    let middle = x * x
    let output = (middle * middle).sum()
    let slopes = gradient(of: output, wrt: [middle, x])
    #expect(slopes[0].array == [2, 8])
    #expect(slopes[1].array == [4, 32])
  }

  @Test func `cotangent weights the output`() {
    let x = Tensor([2], [3, 4]).asVariable
    let slope = gradient(of: x * x, wrt: [x], cotangent: Tensor([2], [1, -1]))[0]
    #expect(slope.array == [6, -8])
  }

  @Test func `gradients can be differentiated repeatedly`() {
    let x = Tensor(2).asVariable
    var derivative = x * x * x * x
    var values: [Float] = []
    for _ in 0..<5 {
      derivative = gradient(of: derivative, wrt: [x])[0]
      values.append(derivative.scalar)
    }
    #expect(values == [32, 48, 48, 24, 0])
  }

  @Test func `operations on constants are not recorded`() {
    let x = Tensor([2], [1, 2])
    #expect(!(x * x).requiresGradient)
    let variable = x.asVariable
    #expect((x * variable).requiresGradient)
    #expect(!variable.detached.requiresGradient)
    #expect(variable.requiringGradient === variable)
    #expect(x.requiringGradient.requiresGradient)
    let slope = gradient(of: variable * variable, wrt: [variable], isDifferentiable: false)[0]
    #expect(!slope.requiresGradient)
    #expect(slope.array == [2, 4])
  }

  /// A backward pass that is not differentiated reuses the memory of cotangents, but only if they are not referenced
  /// elsewhere.
  @Test func `backward pass does not overwrite referenced tensors`() {
    let shape = [2, 4, 4, 8]
    let channels = [8]
    let image = TensorRecipe(shape, seed: 1).tensor
    let other = TensorRecipe(shape, seed: 2).tensor
    let scale = TensorRecipe(channels, seed: 3).tensor.asVariable
    let x = image.asVariable
    let middle = x * x
    let (mean, variance) = middle.channelMoments
    let scaled = middle.channelAffineRelu(scale: scale * variance, offset: mean, residual: other.asVariable)
    let output = scaled + middle * scaled
    let cotangent = TensorRecipe(shape, seed: 4).tensor
    let held = [image, other, cotangent, middle, scaled, output]
    let before = held.map(\.array)
    let variables = [x, middle, scaled, scale, output]
    let expected = gradient(of: output, wrt: variables, cotangent: cotangent).map(\.array)
    let found = gradient(of: output, wrt: variables, cotangent: cotangent, isDifferentiable: false)
    for (found, expected) in zip(found, expected) {
      #expect(zip(found.array, expected).allSatisfy { abs($0 - $1) <= 1e-5 * max(1, abs($1)) })
    }
    #expect(held.map(\.array) == before)
  }

  @Test func `pooling before scaling gives the same result`() {
    let window = Window(3, stride: 2, padding: 1)

    func pooled(_ isFirst: Bool) -> [[Float]] {
      let x = TensorRecipe([2, 9, 7, 19], seed: 1).tensor.asVariable
      let scale = TensorRecipe([19], seed: 2).tensor.asVariable
      let offset = TensorRecipe([19], seed: 3).tensor.asVariable
      let result =
        isFirst
        ? x.channelAffineReluMaxPool(scale: scale, offset: offset, window: window)
        : maxPool(x.channelAffineRelu(scale: scale, offset: offset), window: window)
      let slopes = gradient(of: result * result, wrt: [x, scale, offset])
      return [result.array] + (slopes + [gradient(of: slopes[0] * slopes[0], wrt: [x])[0]]).map(\.array)
    }

    for (first, last) in zip(pooled(true), pooled(false)) {
      #expect(zip(first, last).allSatisfy { abs($0 - $1) <= 1e-4 })
    }
  }

  /// Tests of adjoints differentiate with respect to the cotangent.
  @Test func `gradient with respect to the cotangent`() {
    let x = Tensor([2], [1, 2]).asVariable
    let c = Tensor([2], [5, 7]).asVariable
    let slope = gradient(of: x * x, wrt: [x], cotangent: c)[0]
    #expect(gradient(of: slope.sum(), wrt: [c, x]).map(\.array) == [[2, 4], [10, 14]])
  }

  @Test func `gradient goes to the first of equal maxima`() {
    let rows = Tensor([2, 3], [1, 4, 4, 2, 2, 2]).asVariable
    #expect(gradient(of: rows.maximumOfRows(), wrt: [rows])[0].array == [0, 1, 0, 1, 0, 0])
    let image = Tensor([1, 2, 2, 1], [3, 3, 3, 3]).asVariable
    #expect(gradient(of: maxPool(image), wrt: [image])[0].array == [1, 0, 0, 0])
    let zero = Tensor([3], [0, -1, 1]).asVariable
    #expect(gradient(of: relu(zero), wrt: [zero])[0].array == [0, 0, 1])
  }

  @Test func `log-softmax of large logits is finite`() {
    let logits = Tensor([2, 3], [1e4, -1e4, 0, -3e38, 0, 1e-30]).asVariable
    let result = logSoftmax(logits)
    #expect(result.buffer.isFinite)
    #expect(gradient(of: result, wrt: [logits])[0].buffer.isFinite)
  }

  @Test func `gradients are reproducible bit by bit`() {
    let x = TensorRecipe([2, 9, 7, 16], seed: 1).tensor
    let w = TensorRecipe([3, 3, 16, 16], seed: 2).tensor

    func slopes() -> [[Float]] {
      let x = Tensor(x.shape, x.array).asVariable
      let w = Tensor(w.shape, w.array).asVariable
      return gradient(of: relu(convolution(x, w)).sum(), wrt: [x, w]).map(\.array)
    }

    #expect(slopes() == slopes())
  }
}
