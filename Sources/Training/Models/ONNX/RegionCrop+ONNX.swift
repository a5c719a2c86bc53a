import ModelExchange

/// The steps of `RegionCrop.init(_:)` in an ONNX graph. All maps are batch x 1 x height x width.
extension RegionCrop {
  /// Returns the crops around the most probable regions, and their boxes.
  static func onnxCrop(of images: ONNXValue, around probabilities: ONNXValue, height: Int, width: Int)
    -> (images: ONNXValue, box: ONNXBox)
  {
    // A map of zeros becomes one of ones.
    let relative = probabilities("Max", ONNXValue.tiny).dividedByMaximum
    let memberships = ((relative - Double(edge.lowerBound)) / Double(edge.upperBound - edge.lowerBound))("Clip", 0, 1)
    let parts = connectedParts(memberships("Sign")).cast(to: .int64)
    let masses = (memberships * relative)("Flatten").scattered(
      to: parts, like: relative("Flatten")("Pad", [0, 1, 0, 0]))
    let isLarge = masses("GreaterOrEqual", masses.reduced("Max", [1]) * Double(minPartMass)).cast()
    let isKept = isLarge("GatherElements", parts, with: ["axis": .integer(1)])("Reshape", [-1, 1, height, width])
    let radius = marginInPixels(height: height, width: width)
    let opacities = dilated(memberships * isKept, rows: radius, columns: radius)
    let maxima = [opacities.reduced("Max", [3]).transposed, opacities.reduced("Max", [2])]
    let box = ONNXBox(edges: maxima.map(extent), imageSizes: [images.size(2), images.size(3)])
    return (box.crop(images, opacities: opacities), box)
  }

  private static func dilated(_ maps: ONNXValue, rows: Int, columns: Int) -> ONNXValue {
    let size = [2 * rows + 1, 2 * columns + 1]
    return maps("MaxPool", with: ["kernel_shape": .integers(size), "pads": .integers([rows, columns, rows, columns])])
  }

  /// Returns batch x pixels: 0 outside a region of ones, and otherwise 1 + the index of the last pixel of the part.
  private static func connectedParts(_ region: ONNXValue) -> ONNXValue {
    let isInside = region("Flatten")
    let shape = region("Shape")
    return region.graph.fixedPoint(from: isInside * (isInside.size(1).range + 1)) { labels in
      let maps = labels("Reshape", shape)
      let spread = dilated(maps, rows: 1, columns: 0)("Max", dilated(maps, rows: 0, columns: 1))("Flatten") * isInside
      // Each pixel takes the label of the pixel that its label names, so that few iterations suffice.
      return spread("Pad", [0, 1, 0, 0])("GatherElements", spread.cast(to: .int64), with: ["axis": .integer(1)])
    }
  }

  /// - Parameter opacities: batch x 1 x 1 x pixels.
  private static func extent(of opacities: ONNXValue) -> (start: ONNXValue, end: ONNXValue) {
    let count = opacities.size(3)

    func covered(by order: String) -> ONNXValue {
      let reached = opacities.dividedByMaximum * (count.range + 0.5)(order, count.centers).cast()
      return reached.reduced("Max", [3]).reduced("Sum", [2])
    }

    return (count - covered(by: "LessOrEqual"), covered(by: "GreaterOrEqual"))
  }
}
