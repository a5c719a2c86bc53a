import Autodiff
import Kernels

/// Adds a border with a constant value.
package struct Padding: LayerOperation {
  /// The elements added before and after each axis of an image.
  package var before: [Int]

  package var after: [Int]
  package var value: Float

  package init(before: [Int], after: [Int], value: Float = 0) {
    self.before = before
    self.after = after
    self.value = value
  }

  package func outputShape(for inputs: [Shape]) throws -> Shape {
    guard inputs.count == 1, before.count == inputs[0].rank, after.count == inputs[0].rank else {
      throw NetworkError("expected one input with \(before.count) axes")
    }
    for padding in before + after {
      try require(padding, in: 0...65_536, "padding")
    }
    return Shape(inputs[0].sizes.indices.map { before[$0] + inputs[0][$0] + after[$0] })
  }

  package func callAsFunction(_ inputs: [Tensor], _ parameters: [Tensor], _ context: ForwardContext) -> Tensor {
    inputs[0].padded(before: [0] + before, after: [0] + after, value: value)
  }

  package func pixelGrid(for inputs: [LayerInput], _ shape: Shape) -> PixelGrid? {
    inputs[0].shape.rank == 3 && inputs[0].grid != nil ? PixelGrid(shape) : nil
  }

  package func mapGeometry(from input: MapGeometry, shape: Shape) -> MapGeometry {
    input.sliding(
      Window(
        rows: Window.Axis(1, paddingBefore: before[0], paddingAfter: after[0]),
        columns: Window.Axis(1, paddingBefore: before[1], paddingAfter: after[1])))
  }

  package var summary: String { "padding" }

  package func onnxOperators(for inputs: [Shape], _ layout: ONNXLayout) -> [ONNXOperator] {
    [ONNXOperator("Pad", constants: [.integers([0] + before + [0] + after), .float(value)])]
  }
}
