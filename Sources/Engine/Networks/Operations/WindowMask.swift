import Autodiff
import Kernels

/// Confines attention to square windows of patches, by lowering the scores between tokens of different windows so far
/// that their weights are 0 (as in Liu et al., 2021).
///
/// The tokens are a class token for each window, followed by the patches in reading order. The last windows are smaller
/// if their side does not divide the grid.
package struct WindowMask: LayerOperation {
  // Rows and columns are counted in patches.
  let rows: Int
  let columns: Int

  /// The side of a window, in patches.
  let window: Int

  private var windowsPerRow: Int { (columns + window - 1) / window }

  var windowCount: Int { (rows + window - 1) / window * windowsPerRow }

  /// The offsets that the mask adds to the attention scores, tokens x tokens.
  private var offsets: Tensor {
    let ofPatches = (0..<rows * columns).map { $0 / columns / window * windowsPerRow + $0 % columns / window }
    let windows = Array(0..<windowCount) + ofPatches
    var offsets: [Float] = []
    for own in windows {
      offsets += windows.map { $0 == own ? 0 : -10_000 }
    }
    return Tensor([windows.count, windows.count], offsets)
  }

  package func outputShape(for inputs: [Shape]) throws -> Shape {
    for size in [rows, columns, window] {
      try require(size, in: 1...1024, "sizes")
    }
    let tokens = windowCount + rows * columns
    guard inputs.count == 1, inputs[0].sizes.suffix(2) == [tokens, tokens] else {
      throw NetworkError("expected the scores of \(tokens) x \(tokens) tokens")
    }
    return inputs[0]
  }

  package func callAsFunction(_ inputs: [Tensor], _ parameters: [Tensor], _ context: ForwardContext) -> Tensor {
    let offsets = offsets
    let count = offsets.shape.count
    let scores = inputs[0].reshaped([inputs[0].shape.count / count, count])
    return scores.addingBias(offsets.reshaped([count])).reshaped(inputs[0].shape)
  }

  package var summary: String { "windows of \(window) x \(window) patches" }

  package func onnxLayout(for inputs: [Shape]) -> ONNXLayout? {
    .channelsLast
  }

  package func onnxOperators(for inputs: [Shape], _ layout: ONNXLayout) -> [ONNXOperator] {
    [ONNXOperator("Add", constants: [.matrix(offsets.value)])]
  }
}
