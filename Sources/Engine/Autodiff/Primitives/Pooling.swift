import Kernels

/// Selects from each window the element at the position of the window's maximum.
private func pooled(_ x: Tensor, at maxima: MaxPooling.Indices) -> Tensor {
  x.result(MaxPooling.gather(x.buffer, maxima), maxima.shape.outputShape) { cotangent, _, _ in
    unpooled(cotangent, at: maxima)
  }
}

/// The adjoint of `pooled`: the value for each window at the position of the window's maximum, zeros elsewhere. If
/// overlapping windows have their maximum at the same position, their values are added.
private func unpooled(_ x: Tensor, at maxima: MaxPooling.Indices) -> Tensor {
  x.result(MaxPooling.scatter(x.buffer, maxima), maxima.shape.inputShape) { cotangent, _, _ in
    pooled(cotangent, at: maxima)
  }
}

/// Finds the maxima of x, or of x times a scale per channel, and returns the elements of x at their positions.
private func findMaxima(
  of x: Tensor, window: Window, scale: Tensor? = nil
) -> (values: Tensor, maxima: MaxPooling.Indices) {
  precondition(x.shape.rank == 4, "max-pooling takes batch x height x width x channels, not \(x.shape)")
  let shape = PoolingShape(
    batch: x.shape[0], height: x.shape[1], width: x.shape[2], channels: x.shape[3], window: window)
  let (values, maxima) = MaxPooling.maximum(x.buffer, shape: shape, scale: scale?.buffer)
  let output = x.result(values, shape.outputShape) { cotangent, _, _ in unpooled(cotangent, at: maxima) }
  return (output, maxima)
}

/// Max-pooling per channel. Padding is never the maximum. The default window drops an odd last row or column.
package func maxPool(_ x: Tensor, window: Window = Window(2, stride: 2)) -> Tensor {
  findMaxima(of: x, window: window).values
}

extension Tensor {
  /// The same as `maxPool` after `channelAffineRelu`, but pools first, so that fewer elements are scaled.
  package func channelAffineReluMaxPool(scale: Tensor, offset: Tensor, window: Window) -> Tensor {
    requireValuePerChannel(scale.shape, of: shape)
    return findMaxima(of: self, window: window, scale: scale).values.channelAffineRelu(scale: scale, offset: offset)
  }
}

/// - Parameter countsPadding: whether padding counts as zeros (`count_include_pad` in PyTorch).
package func averagePool(_ x: Tensor, window: Window, countsPadding: Bool) -> Tensor {
  let channels = x.shape[3]
  // The average is a depthwise convolution with ones, divided by the number of pixels under the window.
  let ones = Tensor(repeating: 1, [window.rows.size, window.columns.size, 1, channels])
  let sums = convolution(x, ones, window: window, groups: channels)
  guard !countsPadding, window.isPadded else { return sums / Float(window.elementCount) }
  let pixelCounts = convolution(
    Tensor(repeating: 1, [1, x.shape[1], x.shape[2], 1]),
    Tensor(repeating: 1, [window.rows.size, window.columns.size, 1, 1]), window: window)
  return sums / pixelCounts
}

extension PoolingShape {
  fileprivate var inputShape: Shape { [batch, height, width, channels] }

  fileprivate var outputShape: Shape { [batch, outputHeight, outputWidth, channels] }
}
