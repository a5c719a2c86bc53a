import ModelExchange
import Networks

/// Resampling in an ONNX graph, by a matrix of new x old pixels per axis. Unlike the operator `Resize`, it gives the
/// same result in every runtime, and takes boxes that lie between pixels. Pixel i extends from i to i + 1.
extension ONNXValue {
  /// The centers of as many pixels as this scalar says, count x 1.
  var centers: ONNXValue { (range + 0.5)("Unsqueeze", [1]) }

  /// Returns the weights of `count` pixels at these positions (... x 1), which fall to 0 at a distance of 1.
  func triangles(over count: ONNXValue) -> ONNXValue {
    ((self - count.range - 0.5)("Abs")("Neg") + 1)("Relu")
  }

  /// Returns the weights of linear interpolation at these positions, where the outer pixels extend beyond the image.
  func interpolation(over count: ONNXValue) -> ONNXValue {
    self("Clip", 0.5, count - 0.5).triangles(over: count)
  }

  /// Resamples batch x channels x rows x columns.
  /// - Parameter weights: returns the matrix, given the axis (0 for rows, 1 for columns) and its number of pixels.
  func resampled(by weights: (_ axis: Int, _ count: ONNXValue) -> ONNXValue) -> ONNXValue {
    weights(0, size(2))("MatMul", self)("MatMul", weights(1, size(3)).transposed)
  }

  /// See `BilinearResize`.
  func resized(to sizes: [ONNXValue]) -> ONNXValue {
    resampled { axis, count in
      // Distances are in units in which Float32 has them exactly, so that few pixels are rounded to another level.
      let distances = (sizes[axis].centers * count - (count.range + 0.5) * sizes[axis])("Abs")
      let weights = (count("Max", sizes[axis]) - distances)("Relu")
      return weights / weights.reduced("Sum", [1])
    }
  }

  /// See `BilinearUpsampling`.
  func upsampled(_ geometry: MapGeometry) -> ONNXValue {
    resampled { index, count in
      let axis = [geometry.rows, geometry.columns][index]
      return ((axis.pixelCount.value(in: graph).centers - axis.firstCenter) / axis.stride + 0.5)
        .interpolation(over: count)
    }
  }

  /// Returns levels from 0 to 1 as the input of a network, from -1 to 1, rounded like `Intensities`.
  func stored(bits: Int) -> ONNXValue {
    let white = Double((1 << bits) - 1)
    return (self("Clip", 0, 1) * white + 0.5)("Floor") / (white / 2) - 1
  }

  /// The maps, each divided by its maximum, unless that is 0.
  var dividedByMaximum: ONNXValue { self / reduced("Max", [2, 3])("Max", Self.tiny) }
}
