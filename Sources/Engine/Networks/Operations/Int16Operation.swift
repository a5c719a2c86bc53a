import Autodiff
import Kernels

/// An operation that consists of matrix products, whose operands can be rounded to 16-bit integers.
protocol Int16Operation: LayerOperation {
  /// Returns the output, which has no gradient; `nil` if it is to be computed in Float32.
  /// - Parameter shape: the shape of the output for one image.
  /// - Precondition: the tensors are in main memory.
  func int16Output(_ inputs: [Tensor], _ parameters: [Tensor], shape: Shape) -> Tensor?
}

extension Dense: Int16Operation {
  func int16Output(_ inputs: [Tensor], _ parameters: [Tensor], shape: Shape) -> Tensor? {
    let output = Int16Product.dense(
      inputs[0].buffer, weights: parameters[0].buffer, bias: hasBias ? parameters[1].buffer : nil,
      inner: parameters[0].shape[0])
    return Tensor(Shape([inputs[0].shape[0]] + shape.sizes), output)
  }
}

extension MatrixMultiplication: Int16Operation {
  func int16Output(_ inputs: [Tensor], _ parameters: [Tensor], shape: Shape) -> Tensor? {
    guard !transposesLeft else { return nil }
    let left = inputs[0].shape
    let rows = left[left.rank - 2]
    let inner = left[left.rank - 1]
    let output = Int16Product.multiply(
      inputs[0].buffer, inputs[1].buffer, isTransposed: transposesRight, factor: scale ?? 1,
      batch: left.count / (rows * inner), rows: rows, columns: shape[shape.rank - 1], inner: inner)
    return Tensor(Shape([left[0]] + shape.sizes), output)
  }
}

extension Convolution: Int16Operation {
  /// The number of pixels from which Winograd's algorithm is faster, although its weights are eight times as large.
  private static let minWinogradPixels = 400

  private func sizes(batch: Int, image: Shape) -> ConvolutionShape {
    ConvolutionShape(
      batch: batch, height: image[0], width: image[1], inputChannels: image[2], outputChannels: filters,
      window: window, groups: groups)
  }

  /// Returns whether `int16Output` computes in integers.
  func hasIntegerProducts(image: Shape) -> Bool {
    groups == 1 && (sizes(batch: 1, image: image).method != .winograd || image[0] * image[1] < Self.minWinogradPixels)
  }

  func int16Output(_ inputs: [Tensor], _ parameters: [Tensor], shape: Shape) -> Tensor? {
    let x = inputs[0]
    let image = Shape(Array(x.shape.sizes.dropFirst()))
    // Normalization is not folded into the weights, so that they keep their Winograd transform.
    guard hasIntegerProducts(image: image) else { return self(inputs, parameters, ForwardContext()) }
    let sizes = sizes(batch: x.shape[0], image: image)
    let output = Int16Product.convolution(
      x.buffer, weights: parameters[0].buffer, bias: hasBias ? parameters[1].buffer : nil, shape: sizes)
    return Tensor(Shape([x.shape[0]] + shape.sizes), output)
  }
}
