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

  /// Returns some rows and columns of batch x channels x rows x columns. Pixels outside the image are 0.
  func cropped(to window: [ONNXRange]) -> ONNXValue {
    window.enumerated().reduce(self) { images, lines in
      let axis = 2 + lines.offset
      let positions = lines.element.count.range + lines.element.start
      let isInside = ONNXRange(count: size(axis)).contains(positions).cast()("Reshape", axis == 2 ? [-1, 1] : [-1])
      let indices = positions("Clip", 0, size(axis) - 1).cast(to: .int64)
      return images("Gather", indices, with: ["axis": .integer(axis)]) * isInside
    }
  }

  /// See `BilinearResize`.
  /// - Parameter parts: the isolated rows and columns; `nil` for none.
  func resized(to sizes: [ONNXValue], isolating parts: [(source: ONNXRange, target: ONNXRange)]?) -> ONNXValue {
    resampled { axis, count in
      // Distances are in units in which Float32 has them exactly, so that few pixels are rounded to another level.
      let size = sizes[axis]
      func triangles(at positions: ONNXValue) -> ONNXValue {
        (count("Max", size) - (positions - (count.range + 0.5) * size)("Abs"))("Relu")
      }

      var weights = triangles(at: size.centers * count)
      if let (source, target) = parts?[axis] {
        let positions = (size.centers * count)("Clip", (source.start + 0.5) * size, (source.end - 0.5) * size)
        let isolated = triangles(at: positions) * source.contains(count.range).cast()
        weights = target.contains(size.centers)("Where", isolated, weights)
      }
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
