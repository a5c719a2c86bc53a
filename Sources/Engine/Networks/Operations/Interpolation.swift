import Autodiff
import Kernels

/// Resizes the rows and columns of images. Each output pixel is a weighted mean of input pixels.
package struct Interpolation: ImageOperation {
  package enum Method: String, Codable, Sendable, CaseIterable {
    /// The pixel at the position rounded down, as in PyTorch's `nearest`.
    case nearest

    case linear

    /// Linear interpolation, with the first and last pixels of both images at the same positions (`align_corners` in
    /// PyTorch).
    case linearAlignedCorners = "linear_aligned_corners"

    /// Cubic convolution between the centers of pixels (Keys, 1981), with a coefficient of -0.75, as in PyTorch's
    /// `bicubic`.
    case cubic

    /// PyTorch's `bicubic` with `antialias`: the coefficient is -0.5, and the kernel widens as an image shrinks.
    case antialiasedCubic = "antialiased_cubic"

    /// The mean of the pixels that the output pixel covers, as in PyTorch's `AdaptiveAvgPool2d`.
    case area
  }

  package var rows: Int
  package var columns: Int
  package var method: Method

  package init(rows: Int, columns: Int, _ method: Method) {
    self.rows = rows
    self.columns = columns
    self.method = method
  }

  package func outputShape(for inputs: [Shape]) throws -> Shape {
    let image = try imageShape(inputs)
    for size in [rows, columns] {
      try require(size, in: 1...65_536, "rows and columns")
    }
    return [rows, columns, image[2]]
  }

  package func callAsFunction(_ inputs: [Tensor], _ parameters: [Tensor], _ context: ForwardContext) -> Tensor {
    let batch = inputs[0].shape[0]
    let height = inputs[0].shape[1]
    let width = inputs[0].shape[2]
    let channels = inputs[0].shape[3]

    func weights(_ matrix: Tensor, count: Int) -> Tensor {
      matrix.broadcast(to: Shape([count] + matrix.shape.sizes))
    }

    let rowWeights = weights(method.matrix(from: height, to: rows), count: batch)
    let withNewRows = matrixProduct(rowWeights, inputs[0].reshaped([batch, height, width * channels]))
    let columnWeights = weights(method.matrix(from: width, to: columns), count: batch * rows)
    let resized = matrixProduct(columnWeights, withNewRows.reshaped([batch * rows, width, channels]))
    return resized.reshaped([batch, rows, columns, channels])
  }

  package func multiplyAccumulates(for inputs: [Shape]) -> Int {
    let height = inputs[0][0]
    let width = inputs[0][1]
    let channels = inputs[0][2]
    return rows * (height + columns) * width * channels
  }

  package func temporaryValueCount(for inputs: [Shape]) -> Double {
    // The weights of the rows and of the columns, and the image with the new rows.
    Double(rows) * (Double(inputs[0][0]) + Double(inputs[0][1]) * Double(columns + inputs[0][2]))
  }

  package func mapGeometry(from input: MapGeometry, shape: Shape) -> MapGeometry {
    input.resized(rows: rows, columns: columns, aligningCorners: method == .linearAlignedCorners)
  }

  package var summary: String { "resize to \(rows) x \(columns), \(method == .area ? "mean" : method.rawValue)" }

  package func onnxOperators(for inputs: [Shape], _ layout: ONNXLayout) -> [ONNXOperator] {
    let rowWeights = method.matrix(from: inputs[0][0], to: rows)
    let columnWeights = method.matrix(from: inputs[0][1], to: columns)
    return [
      ONNXOperator("MatMul", constants: [.matrix(rowWeights.value)], startsWithParameters: true),
      ONNXOperator("MatMul", constants: [.matrix(columnWeights.permuted([1, 0]).value)]),
    ]
  }
}

extension Interpolation.Method {
  /// Returns the weight of each input pixel in each output pixel along an axis: outputs x inputs.
  package func matrix(from inputs: Int, to outputs: Int) -> Tensor {
    var weights = [Float](repeating: 0, count: outputs * inputs)
    for output in 0..<outputs {
      for (pixel, weight) in taps(of: output, inputs: inputs, outputs: outputs) {
        // Pixels outside the image have the values of its border.
        weights[output * inputs + min(max(pixel, 0), inputs - 1)] += Float(weight)
      }
    }
    return Tensor([outputs, inputs], weights)
  }

  private func taps(of output: Int, inputs: Int, outputs: Int) -> [(pixel: Int, weight: Double)] {
    let scale = Double(inputs) / Double(outputs)

    func linear(_ position: Double) -> [(Int, Double)] {
      let first = position.rounded(.down)
      return [(Int(first), 1 - (position - first)), (Int(first) + 1, position - first)]
    }

    let center = (Double(output) + 0.5) * scale - 0.5
    switch self {
    case .nearest: return [(output * inputs / outputs, 1)]
    case .linear: return linear(max(center, 0))
    case .linearAlignedCorners: return linear(outputs > 1 ? Double(output * (inputs - 1)) / Double(outputs - 1) : 0)
    case .cubic:
      let first = center.rounded(.down)
      return (-1...2).map { offset in
        let distance = abs(center - first - Double(offset))
        // With a = -0.75, the weight is (a + 2) d^3 - (a + 3) d^2 + 1 up to a distance d of 1, and a d^3 - 5 a d^2 + 8
        // a d - 4 a up to 2.
        let weight =
          distance <= 1
          ? (1.25 * distance - 2.25) * distance * distance + 1
          : ((-0.75 * distance + 3.75) * distance - 6) * distance + 3
        return (Int(first) + offset, weight)
      }
    case .antialiasedCubic:
      let taps = (0..<inputs).map { pixel -> (pixel: Int, weight: Double) in
        let distance = min(abs(center - Double(pixel)) / max(scale, 1), 2)
        let near = (1.5 * distance - 2.5) * distance * distance + 1
        let far = ((-0.5 * distance + 2.5) * distance - 4) * distance + 2
        return (pixel, distance <= 1 ? near : far)
      }
      let sum = taps.reduce(0) { $0 + $1.weight }
      return taps.map { ($0.pixel, $0.weight / sum) }
    case .area:
      let first = output * inputs / outputs
      let end = ((output + 1) * inputs + outputs - 1) / outputs
      return (first..<end).map { ($0, 1 / Double(end - first)) }
    }
  }
}
