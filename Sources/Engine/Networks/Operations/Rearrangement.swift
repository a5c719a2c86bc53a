import Autodiff
import Kernels

/// A copy of the input's elements in another order: a transpose, a slice, a repetition, or a combination of them.
package struct Rearrangement: LayerOperation {
  /// The index of the first element in the input.
  package var offset: Int

  /// The sizes of the axes along which elements are read, outermost first.
  package var sizes: [Int]

  /// The distance in the input between neighbours along each of these axes; 0 repeats elements.
  package var strides: [Int]

  package var shape: [Int]

  package init(_ view: StridedView, shape: [Int]) {
    offset = view.offset
    sizes = view.sizes
    strides = view.strides
    self.shape = shape
  }

  var view: StridedView { StridedView(offset: offset, sizes: sizes, strides: strides) }

  package func outputShape(for inputs: [Shape]) throws -> Shape {
    for size in sizes + shape {
      try require(size, in: 1...1 << 28, "sizes")
    }
    for stride in strides + [offset] {
      try require(stride, in: 0...1 << 28, "strides")
    }
    let last = zip(sizes, strides).reduce(Double(offset)) { $0 + Double($1.0 - 1) * Double($1.1) }
    guard inputs.count == 1, sizes.count == strides.count, sizes.productAsDouble == shape.productAsDouble,
      last < Double(inputs[0].count)
    else { throw NetworkError("\(inputs.map(\.text).joined(separator: " and ")) does not contain the view") }
    return Shape(shape)
  }

  package func callAsFunction(_ inputs: [Tensor], _ parameters: [Tensor], _ context: ForwardContext) -> Tensor {
    let batch = inputs[0].shape[0]
    let view = StridedView(
      offset: offset, sizes: [batch] + sizes, strides: [inputs[0].shape.count / max(1, batch)] + strides)
    return inputs[0].elements(of: view).reshaped(Shape([batch] + shape))
  }

  package func pixelGrid(for inputs: [LayerInput], _ shape: Shape) -> PixelGrid? {
    let channels = inputs[0].shape.sizes.last ?? 1
    guard let grid = inputs[0].grid, channels > 0 else { return nil }
    // Blocks of pixels become one pixel each, as in Swin.
    if let merged = PixelGrid(shape), grid.leadingTokens == 0, view.count == inputs[0].shape.count,
      grid.rows.isMultiple(of: merged.rows), grid.columns.isMultiple(of: merged.columns),
      sizes.starts(with: [merged.rows, merged.columns]),
      strides.starts(with: [
        grid.rows / merged.rows * grid.columns * channels, grid.columns / merged.columns * channels,
      ])
    {
      return merged
    }
    if cropWindow(in: inputs[0].shape) != nil { return PixelGrid(shape) }
    // The positions remain in order if the outer axes read whole positions one after the other.
    var positions = 1
    var expected = channels
    for (size, stride) in zip(sizes, strides).reversed() where stride >= channels && size > 1 {
      guard stride == expected else { return nil }
      positions *= size
      expected *= size
    }
    return grid.droppingTokens(offset / channels, remaining: positions)?.fitting(shape)
  }

  package func mapGeometry(from input: MapGeometry, shape inputShape: Shape) -> MapGeometry {
    cropWindow(in: inputShape).map(input.sliding) ?? input
  }

  /// Returns the window of one pixel that reads the same pixels of an image as this layer, if it takes a range of rows
  /// and one of columns; otherwise `nil`. Pixels that are left out at the borders are negative padding.
  private func cropWindow(in image: Shape) -> Window? {
    guard image.rank == 3, shape.count == 3, view.count < image.count else { return nil }

    /// The row and the column of the input from which a pixel of the output is read.
    func source(_ row: Int, _ column: Int) -> (row: Int, column: Int) {
      var remainder = (row * shape[1] + column) * shape[2]
      var index = offset
      for (size, stride) in zip(sizes, strides).reversed() {
        index += remainder % size * stride
        remainder /= size
      }
      return (index / image[2] / image[1], index / image[2] % image[1])
    }

    /// Returns `nil` unless the positions ascend in equal steps.
    func axis(_ positions: [Int], of length: Int) -> Window.Axis? {
      let step = positions.count > 1 ? positions[1] - positions[0] : 1
      guard step > 0, zip(positions, positions.dropFirst()).allSatisfy({ $1 - $0 == step }) else { return nil }
      let last = positions[positions.count - 1]
      return Window.Axis(1, stride: step, paddingBefore: -positions[0], paddingAfter: last + 1 - length)
    }

    let left = (0..<shape[0]).map { source($0, 0) }
    let top = (0..<shape[1]).map { source(0, $0) }
    guard left.allSatisfy({ $0.column == top[0].column }), top.allSatisfy({ $0.row == top[0].row }),
      let rows = axis(left.map(\.row), of: image[0]), let columns = axis(top.map(\.column), of: image[1])
    else { return nil }
    return Window(rows: rows, columns: columns)
  }

  private var hasValidView: Bool {
    sizes.count == strides.count && (sizes + strides + [offset]).allSatisfy((0...1 << 28).contains)
      && sizes.reduce(1.0) { $0 * Double(max($1, 1)) } <= 0x1p28
  }

  package var summary: String {
    guard hasValidView else { return "rearrangement" }
    if strides.contains(0) { return "repetition" }
    return offset == 0 && view.count == view.requiredCount ? "transpose" : "slice"
  }

  package func onnxOperators(for inputs: [Shape], _ layout: ONNXLayout) -> [ONNXOperator] {
    let result = ONNXOperator("Reshape", constants: [.integers([0] + shape)])
    guard let (axes, order) = factorization(of: inputs[0].count) else {
      return [
        ONNXOperator("Flatten", ["axis": .integer(1)]),
        ONNXOperator("Gather", ["axis": .integer(1)], constants: [.integers(view.indices)]), result,
      ]
    }
    let sliced = axes.indices.filter { axes[$0].range != 0..<axes[$0].size }
    let reshape = ONNXOperator("Reshape", constants: [.integers([0] + axes.map(\.size))])
    let transpose = ONNXOperator("Transpose", ["perm": .integers([0] + order.map { $0 + 1 })])
    guard !sliced.isEmpty else { return [reshape, transpose, result] }
    let starts = sliced.map { axes[$0].range.lowerBound }
    let ends = sliced.map { axes[$0].range.upperBound }
    let slice = ONNXOperator(
      "Slice", constants: [.integers(starts), .integers(ends), .integers(sliced.map { $0 + 1 })])
    return [reshape, slice, transpose, result]
  }

  /// Expresses the view as a reshape, a slice and a transpose; `nil` if elements are repeated or strides do not fit.
  private func factorization(of count: Int) -> (axes: [(size: Int, range: Range<Int>)], order: [Int])? {
    let viewAxes = sizes.indices.filter { sizes[$0] > 1 }.sorted { strides[$0] > strides[$1] }
    var axes: [(size: Int, range: Range<Int>)] = []
    var order: [Int: Int] = [:]
    // The number of elements per index of the previous axis.
    var remaining = count
    for viewAxis in viewAxes.map(Optional.some) + [nil] {
      let stride = viewAxis.map { strides[$0] } ?? 1
      guard stride > 0, remaining.isMultiple(of: stride) else { return nil }
      let size = remaining / stride
      let first = offset / stride % size
      let range = first..<first + (viewAxis.map { sizes[$0] } ?? 1)
      guard range.upperBound <= size else { return nil }
      if let viewAxis { order[viewAxis] = axes.count }
      if viewAxis != nil || size > 1 { axes.append((size, range)) }
      remaining = stride
    }
    // The innermost axis, of which the view takes a single index, comes last.
    let ordered = sizes.indices.compactMap { order[$0] }
    return (axes, ordered + axes.indices.filter { !ordered.contains($0) })
  }
}

extension StridedView {
  /// The index in the buffer of each element.
  package var indices: [Int] {
    zip(sizes, strides).reduce([offset]) { starts, axis in
      starts.flatMap { start in (0..<axis.0).map { start + $0 * axis.1 } }
    }
  }
}
