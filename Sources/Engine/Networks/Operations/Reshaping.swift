import Autodiff
import Kernels

/// Reshapes an image, for example to a vector. The elements stay the same.
package struct Reshaping: LayerOperation {
  /// Rows x columns x channels, or the number of elements.
  package var sizes: [Int]

  /// Whether elements are read and written in channels-first order, as in PyTorch, which needs a copy.
  package var isChannelsFirst: Bool

  package init(_ sizes: [Int], isChannelsFirst: Bool = false) {
    self.sizes = sizes
    self.isChannelsFirst = isChannelsFirst
  }

  package func outputShape(for inputs: [Shape]) throws -> Shape {
    for size in sizes {
      try require(size, in: 1...1 << 28, "sizes")
    }
    guard inputs.count == 1, sizes.productAsDouble == Double(inputs[0].count) else {
      throw NetworkError("\(inputs.map(\.text).joined(separator: " and ")) cannot be reshaped to \(Shape(sizes).text)")
    }
    return Shape(sizes)
  }

  package func callAsFunction(_ inputs: [Tensor], _ parameters: [Tensor], _ context: ForwardContext) -> Tensor {
    let x = inputs[0]
    let batch = inputs[0].shape[0]
    guard isChannelsFirst else { return x.reshaped(Shape([batch] + sizes)) }
    let rank = x.shape.rank
    let resultRank = sizes.count + 1
    let channelsFirst = rank > 2 ? x.permuted([0, rank - 1] + Array(1..<rank - 1)) : x
    let result = channelsFirst.reshaped(Shape([batch] + Shape(sizes).channelsFirst))
    return resultRank > 2 ? result.permuted([0] + Array(2..<resultRank) + [1]) : result
  }

  package var summary: String { sizes.count == 1 ? "flatten" : "reshape" }

  /// A flattened image has channels-first order in ONNX, and so do the weights of the dense layer after it
  /// (`Network.flattenedMapShape`).
  package func onnxLayout(for inputs: [Shape]) -> ONNXLayout? {
    isChannelsFirst || (sizes.count == 1 && inputs[0].rank == 3) ? .channelsFirst : .channelsLast
  }

  package func onnxOperators(for inputs: [Shape], _ layout: ONNXLayout) -> [ONNXOperator] {
    guard sizes.count > 1 else { return [ONNXOperator("Flatten", ["axis": .integer(1)])] }
    let onnxSizes = layout == .channelsFirst ? Shape(sizes).channelsFirst : sizes
    return [ONNXOperator("Reshape", constants: [.integers([0] + onnxSizes)])]
  }
}
