import ModelExchange

/// The part of an image that a crop shows, in an ONNX graph.
package struct ONNXBox {
  /// The edges in pixels, for the rows and for the columns: scalars, or batch x 1 x 1 x 1.
  let edges: [(start: ONNXValue, end: ONNXValue)]

  /// The numbers of rows and of columns of the image.
  let imageSizes: [ONNXValue]

  /// Returns the crop of images from -1 to 1; see `RegionCrop.apply(to:)`.
  /// - Parameter opacities: batch x 1 x height x width; `nil` to keep all pixels.
  func crop(_ images: ONNXValue, opacities: ONNXValue? = nil) -> ONNXValue {
    func weights(_ axis: Int, _ count: ONNXValue) -> ONNXValue {
      let (start, end) = edges[axis]
      let positions = count.centers / count * (end - start) + start
      return positions("Min", end - 0.5)("Max", start + 0.5).triangles(over: count)
    }

    let cover = opacities?.resampled { axis, count in
      ((weights(axis, count) - 0.5) * count / (edges[axis].end - edges[axis].start) + 0.5)("Clip", 0, 1)
    }
    return cover.map { $0 * images.resampled(by: weights) } ?? images.resampled(by: weights)
  }

  /// Returns heatmaps of the crop at their position in the image, and 0 elsewhere.
  func placingInImage(_ heatmaps: ONNXValue) -> ONNXValue {
    heatmaps.resampled { axis, count in
      let (start, end) = edges[axis]
      let centers = imageSizes[axis].centers
      let isInside = centers("GreaterOrEqual", start)("And", centers("Less", end))
      return ((centers - start) / (end - start) * count).interpolation(over: count) * isInside.cast()
    }
  }
}
