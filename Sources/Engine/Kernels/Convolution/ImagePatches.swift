import Microkernels

/// Rows or columns of a convolution's output, or of the gradient with respect to its input, that are computed from the
/// same elements of the window.
///
/// The output is a single phase, since each position uses the whole window. The gradient with respect to the input has
/// a phase for each remainder modulo the stride: with a window of three, a stride of two and a padding of one, even
/// pixels are only ever under the window's middle element, and odd ones only under its outer two.
struct StridePhase {
  /// The first position of the phase. Its positions are `first`, `first + step`, and so on.
  let first: Int

  let step: Int
  let elements: [Int]

  /// The index of the source pixel for each position and each of `elements`; -1 if it is outside the image.
  let sourcePixels: [[Int]]

  static func ofOutput(_ axis: Window.Axis, inputSize: Int) -> StridePhase {
    StridePhase(
      first: 0, step: 1, elements: Array(0..<axis.size), resultSize: axis.outputSize(for: inputSize),
      WindowTaps(axis, size: inputSize, isTransposed: false))
  }

  static func ofInputGradient(_ axis: Window.Axis, inputSize: Int) -> [StridePhase] {
    let taps = WindowTaps(axis, size: inputSize, isTransposed: true)
    return (0..<min(axis.stride, inputSize)).map { first in
      // Elements cover a pixel if `pixel + paddingBefore - element * dilation` is a multiple of the stride.
      let elements = (0..<axis.size).filter { element in
        (first + axis.paddingBefore - element * axis.dilation).isMultiple(of: axis.stride)
      }
      return StridePhase(first: first, step: axis.stride, elements: elements, resultSize: inputSize, taps)
    }
  }

  private init(first: Int, step: Int, elements: [Int], resultSize: Int, _ taps: WindowTaps) {
    self.first = first
    self.step = step
    self.elements = elements
    sourcePixels = stride(from: first, to: resultSize, by: step).map { position in
      elements.map { element in taps[position].first { $0.elementIndex == element }?.sourceIndex ?? -1 }
    }
  }

  var count: Int { sourcePixels.count }

  func position(_ index: Int) -> Int {
    first + index * step
  }
}

/// The input pixels under the window at each position of a convolution's output. For the gradient with respect to the
/// input, the pixels come from the cotangent instead. Positions are counted image by image and row by row.
struct ImagePatches {
  let rows: StridePhase
  let columns: StridePhase
  let channels: Int

  /// The number of patches: images x `rows.count` x `columns.count`.
  let count: Int

  /// The number of pixels per patch.
  let elementCount: Int

  let source: Buffer
  private let sourceSize: (height: Int, width: Int)

  /// A pixel of zeros, which is read instead of pixels outside the image.
  private let zeroPixel: Buffer

  init(ofInput input: Buffer, _ shape: ConvolutionShape) {
    self.init(
      input, batch: shape.batch, size: (shape.height, shape.width), channels: shape.inputChannels,
      rows: .ofOutput(shape.window.rows, inputSize: shape.height),
      columns: .ofOutput(shape.window.columns, inputSize: shape.width))
  }

  init(ofCotangent cotangent: Buffer, _ shape: ConvolutionShape, rows: StridePhase, columns: StridePhase) {
    self.init(
      cotangent, batch: shape.batch, size: (shape.outputHeight, shape.outputWidth), channels: shape.outputChannels,
      rows: rows, columns: columns)
  }

  private init(
    _ source: Buffer, batch: Int, size: (height: Int, width: Int), channels: Int, rows: StridePhase,
    columns: StridePhase
  ) {
    self.source = source
    sourceSize = size
    self.channels = channels
    self.rows = rows
    self.columns = columns
    count = batch * rows.count * columns.count
    elementCount = rows.elements.count * columns.elements.count
    zeroPixel = Buffer(repeating: 0, count: channels)
  }

  /// Calls `body` for each position, with its index within `positions`, its image, and its indices in the phases `rows`
  /// and `columns`.
  func visit(_ positions: Range<Int>, _ body: (_ index: Int, _ image: Int, _ row: Int, _ column: Int) -> Void) {
    var (row, column) = positions.lowerBound.quotientAndRemainder(dividingBy: columns.count)
    var image: Int
    (image, row) = row.quotientAndRemainder(dividingBy: rows.count)
    for index in 0..<positions.count {
      body(index, image, row, column)
      column += 1
      if column == columns.count {
        row += 1
        column = 0
      }
      if row == rows.count {
        image += 1
        row = 0
      }
    }
  }

  /// Calls `body` with the offsets of the pixels under the window, in floats from the start of `source`. The offsets
  /// form a matrix of elements x positions, which is valid only during the call.
  func withOffsets(
    ofElements elements: Range<Int>, at positions: Range<Int>, _ body: (UnsafeMutablePointer<Int>) -> Void
  ) {
    // The pixel of zeros is in another buffer. Its distance from `source` is still a whole number of floats, since all
    // buffers are aligned.
    let zeroOffset = zeroPixel.pointer - source.pointer
    withUnsafeTemporaryAllocation(of: Int.self, capacity: elements.count * positions.count) { memory in
      // Neither elements nor positions are empty, so there is a base address.
      let offsets = memory.baseAddress!
      for (matrixRow, element) in elements.enumerated() {
        let (elementRow, elementColumn) = element.quotientAndRemainder(dividingBy: columns.elements.count)
        visit(positions) { index, image, row, column in
          let y = rows.sourcePixels[row][elementRow]
          let x = columns.sourcePixels[column][elementColumn]
          let isInside = y >= 0 && x >= 0
          offsets[matrixRow * positions.count + index] =
            isInside ? ((image * sourceSize.height + y) * sourceSize.width + x) * channels : zeroOffset
        }
      }
      body(offsets)
    }
  }
}

/// A copy of some rows and columns of the im2col matrix, in panels of 16 columns: panel x position x 16.
struct PackedIm2col {
  let buffer: Buffer

  /// The distance between panels, in floats. It includes a cache line of padding: otherwise, panels would often share a
  /// cache set.
  let panelStride: Int

  init(positions: Int, panels: Int) {
    panelStride = (positions + 1) * panelWidth
    buffer = Buffer(uninitialized: panels * panelStride)
  }

  /// Fills the given panels for a range of positions. Each element of the window has `channels` / 16 panels.
  func fill(_ patches: ImagePatches, _ positions: Range<Int>, _ panels: Range<Int>) {
    let panelsPerElement = patches.channels / panelWidth
    var panel = panels.lowerBound
    while panel < panels.upperBound {
      // The panels of one element are copied together, so that its offsets are computed once.
      let (element, sourcePanel) = panel.quotientAndRemainder(dividingBy: panelsPerElement)
      let panelCount = min(panelsPerElement - sourcePanel, panels.upperBound - panel)
      patches.withOffsets(ofElements: element..<element + 1, at: positions) { offsets in
        for index in 0..<positions.count {
          var from = patches.source.pointer + offsets[index] + sourcePanel * panelWidth
          var to = buffer.pointer + (panel - panels.lowerBound) * panelStride + index * panelWidth
          for _ in 0..<panelCount {
            Lanes(at: from).store(to: to)
            Lanes(at: from + 8).store(to: to + 8)
            from += panelWidth
            to += panelStride
          }
        }
      }
      panel += panelCount
    }
  }
}
