import CProcessor

/// The sizes of a max-pooling: the input is batch x height x width x channels.
package struct PoolingShape: Hashable, Sendable {
  package let batch: Int
  package let height: Int
  package let width: Int
  package let channels: Int

  /// The pooling window, which must overlap the image at every position. Padding is never the maximum.
  package let window: Window

  package let outputHeight: Int
  package let outputWidth: Int

  /// Creates the shape of a pooling. The default 2 x 2 window leaves out an odd last row or column, as in PyTorch.
  package init(batch: Int, height: Int, width: Int, channels: Int, window: Window = Window(2, stride: 2)) {
    self.batch = batch
    self.height = height
    self.width = width
    self.channels = channels
    self.window = window
    outputHeight = window.rows.outputSize(for: height)
    outputWidth = window.columns.outputSize(for: width)
  }

  package var inputCount: Int { batch * height * width * channels }

  package var outputCount: Int { batch * outputHeight * outputWidth * channels }

  /// The pixels of an image as an axis of the input, to which a device's indices of maxima refer.
  package var pixels: IndexedAxis { IndexedAxis(outer: batch, size: height * width, inner: channels) }
}

/// Max-pooling per channel. Windows of 2 x 2 pixels with stride 2 take a faster path, which processes two rows of the
/// input at a time.
package enum MaxPooling {
  /// The index of each maximum in its window, by which other values can be gathered and scattered.
  package struct Indices: Sendable {
    package let shape: PoolingShape

    /// The index of each maximum within its window, in reading order. The indices are stored as floats, so that vector
    /// code can compare them without conversion while it processes the values. On a device, the buffer instead holds
    /// the indices that `Device.maximum` returns.
    let buffer: Buffer
  }

  /// Returns the maximum of each window and its index. Of equal values, the first in reading order counts as the
  /// maximum. NaN counts as larger than any number.
  /// - Parameter scale: one factor per channel. If it is negative, the smallest input counts as the maximum, as if the
  ///   inputs were scaled before the comparison. The returned values are not scaled.
  package static func maximum(
    _ input: Buffer, shape: PoolingShape, scale: Buffer? = nil
  ) -> (values: Buffer, indices: Indices) {
    if let device = input.device {
      // The sign is -1 for channels with a negative scale, so that their smallest inputs become the largest, and 1 for
      // the others.
      let signs = scale.map { scale -> Buffer in
        let isNegative = device.apply(.isBetween(-.greatestFiniteMagnitude, 0), to: scale)
        return device.apply(.affine(scale: -2, offset: 1), to: isNegative)
      }

      func signed(_ x: Buffer) -> Buffer {
        signs.map { device.apply(.multiply, to: x, $0) } ?? x
      }

      let (values, indices) = device.maximum(signed(input), shape)
      return (signed(values), Indices(shape: shape, buffer: Buffer(indices, count: shape.outputCount)))
    }
    let values = Buffer(uninitialized: shape.outputCount)
    let indices = Buffer(uninitialized: shape.outputCount)
    if scale == nil, shape.hasRowPairs {
      shape.visitRowPairs { outputOffset, row in
        poolRowPair(
          input.pointer + row * shape.rowStride, shape: shape, values.pointer + outputOffset,
          indices.pointer + outputOffset)
      }
      return (values, Indices(shape: shape, buffer: indices))
    }
    let scale = scale ?? Buffer(repeating: 1, count: shape.channels)
    visitPixels(of: shape, isTransposed: false) { offset, taps, channel, access in
      // The order of the scaled inputs depends only on the sign of the scale.
      let sign = Lanes(repeating: 1).replacing(with: -1, where: access.load(scale.pointer + channel) .< 0)
      var maximum = access.load(input.pointer + taps[0].sourceOffset + channel) * sign
      var maximumIndex = Lanes(repeating: Float(taps[0].elementIndex))
      for tap in taps.dropFirst() {
        updateMaximum(
          &maximum, &maximumIndex, with: access.load(input.pointer + tap.sourceOffset + channel) * sign,
          at: Float(tap.elementIndex))
      }
      access.store(maximum * sign, to: values.pointer + offset)
      access.store(maximumIndex, to: indices.pointer + offset)
    }
    return (values, Indices(shape: shape, buffer: indices))
  }

  /// Returns the elements of `input` at the positions of the maxima of an earlier pooling.
  package static func gather(_ input: Buffer, _ indices: Indices) -> Buffer {
    let shape = indices.shape
    let indices = indices.buffer
    if let memory = indices.deviceMemory {
      return memory.device.gather(input, at: memory, in: shape.pixels, count: shape.outputCount)
    }
    let result = Buffer(uninitialized: shape.outputCount)
    if shape.hasRowPairs {
      shape.visitRowPairs { outputOffset, row in
        gatherRowPair(
          input.pointer + row * shape.rowStride, shape: shape, indices.pointer + outputOffset,
          to: result.pointer + outputOffset)
      }
      return result
    }
    visitPixels(of: shape, isTransposed: false) { offset, taps, channel, access in
      let maximumIndex = access.load(indices.pointer + offset)
      var value = Lanes.zero
      for tap in taps {
        let isMaximum = maximumIndex .== Float(tap.elementIndex)
        value.replace(with: access.load(input.pointer + tap.sourceOffset + channel), where: isMaximum)
      }
      access.store(value, to: result.pointer + offset)
    }
    return result
  }

  /// Returns, for each input, the sum of the values of all outputs whose maximum it was. This is the adjoint of
  /// `gather`.
  package static func scatter(_ values: Buffer, _ indices: Indices) -> Buffer {
    let shape = indices.shape
    let indices = indices.buffer
    if let memory = indices.deviceMemory { return memory.device.maximumGradient(values, at: memory, shape) }
    let result = Buffer(uninitialized: shape.inputCount)
    if shape.hasRowPairs {
      shape.clearUncovered(result)
      shape.visitRowPairs { outputOffset, row in
        scatterRowPair(
          values.pointer + outputOffset, indices.pointer + outputOffset, shape: shape,
          to: result.pointer + row * shape.rowStride)
      }
      return result
    }
    visitPixels(of: shape, isTransposed: true) { offset, taps, channel, access in
      // Each cache line of 16 floats is prefetched once, since it must be loaded before it can be written.
      if channel & 15 == 0 { heatsweep_prefetch_for_writing(result.pointer + offset + PerChannel.prefetchDistance) }
      var sum = Lanes.zero
      for tap in taps {
        let outputOffset = tap.sourceOffset + channel
        let isMaximum = access.load(indices.pointer + outputOffset) .== Float(tap.elementIndex)
        sum += Lanes.zero.replacing(with: access.load(values.pointer + outputOffset), where: isMaximum)
      }
      access.store(sum, to: result.pointer + offset)
    }
    return result
  }

  @inline(__always) private static func updateMaximum(
    _ maximum: inout Lanes, _ maximumIndex: inout Lanes, with value: Lanes, at index: Float
  ) {
    // Only NaN differs from itself.
    let isLarger = (value .> maximum) .| (value .!= value)
    maximum.replace(with: value, where: isLarger)
    maximumIndex.replace(with: Lanes(repeating: index), where: isLarger)
  }
}

// Windows of any size are processed pixel by pixel.
extension MaxPooling {
  /// An element of the window and the pixel under it.
  private struct Tap {
    /// The offset of the pixel's first channel in the source.
    let sourceOffset: Int

    /// The index of the element within the window, in reading order.
    let elementIndex: Int
  }

  /// Calls `body` for each group of channels of each output pixel, with the pixel's taps.
  /// - Parameter isTransposed: whether to visit the input pixels instead. Their taps are the elements that cover them,
  ///   and the output pixels to which they contribute.
  @inline(__always) private static func visitPixels(
    of shape: PoolingShape, isTransposed: Bool,
    _ body: (_ offset: Int, _ taps: UnsafeBufferPointer<Tap>, _ channel: Int, LaneAccess) -> Void
  ) {
    let input = (shape.height, shape.width)
    let output = (shape.outputHeight, shape.outputWidth)
    let (height, width) = isTransposed ? input : output
    let (sourceHeight, sourceWidth) = isTransposed ? output : input
    let rowTaps = WindowTaps(shape.window.rows, size: shape.height, isTransposed: isTransposed)
    let columnTaps = WindowTaps(shape.window.columns, size: shape.width, isTransposed: isTransposed)
    let channels = shape.channels
    let windowWidth = shape.window.columns.size
    Threads.parallelFor(shape.batch * height) { rows in
      withUnsafeTemporaryAllocation(of: Tap.self, capacity: shape.window.elementCount) { taps in
        for row in rows {
          let (image, y) = row.quotientAndRemainder(dividingBy: height)
          for x in 0..<width {
            var count = 0
            for rowTap in rowTaps[y] {
              let sourceRow = (image * sourceHeight + rowTap.sourceIndex) * sourceWidth
              for columnTap in columnTaps[x] {
                taps[count] = Tap(
                  sourceOffset: (sourceRow + columnTap.sourceIndex) * channels,
                  elementIndex: rowTap.elementIndex * windowWidth + columnTap.elementIndex)
                count += 1
              }
            }
            let offset = (row * width + x) * channels
            let pixelTaps = UnsafeBufferPointer(rebasing: taps[..<count])
            visitChannels(channels) { channel, access in body(offset + channel, pixelTaps, channel, access) }
          }
        }
      }
    }
  }
}

// Windows of 2 x 2 pixels with stride 2 are processed by pairs of input rows. Rows are counted over the whole batch.
extension PoolingShape {
  fileprivate var hasRowPairs: Bool { window == Window(2, stride: 2) }

  /// The number of pairs of input rows in the whole batch: one pair per row of the output.
  var rowPairCount: Int { batch * outputHeight }

  /// The distance between rows of the input, in floats.
  fileprivate var rowStride: Int { width * channels }

  func upperRow(ofPair pair: Int) -> Int {
    let (image, row) = pair.quotientAndRemainder(dividingBy: outputHeight)
    return image * height + 2 * row
  }

  /// Calls `body` in parallel for each pair of input rows, with the offset of its output row and the index of its upper
  /// row.
  @inline(__always) fileprivate func visitRowPairs(_ body: (_ outputOffset: Int, _ row: Int) -> Void) {
    Threads.parallelFor(rowPairCount) { pairs in
      for pair in pairs {
        body(pair * outputWidth * channels, upperRow(ofPair: pair))
      }
    }
  }

  /// Calls `body` for each window in a pair of rows, with the offset of the output pixel in its row and the offsets of
  /// the four input pixels in the pair.
  @inline(__always)
  fileprivate func visitWindowsOfRowPair(_ body: (_ outputOffset: Int, _ inputOffsets: SIMD4<Int>) -> Void) {
    var inputOffsets = SIMD4(0, channels, rowStride, rowStride + channels)
    for outputOffset in stride(from: 0, to: outputWidth * channels, by: channels) {
      body(outputOffset, inputOffsets)
      inputOffsets &+= 2 * channels
    }
  }

  /// Zeroes an odd last row and column, which are in no window.
  fileprivate func clearUncovered(_ buffer: Buffer) {
    for image in 0..<batch {
      let start = buffer.pointer + image * height * rowStride
      if !height.isMultiple(of: 2) { (start + (height - 1) * rowStride).update(repeating: 0, count: rowStride) }
      if !width.isMultiple(of: 2) {
        for row in 0..<height {
          (start + (row * width + width - 1) * channels).update(repeating: 0, count: channels)
        }
      }
    }
  }
}

extension MaxPooling {
  /// Writes the maxima of the 2 x 2 windows in two input rows, and their indices, to one output row each.
  static func poolRowPair(
    _ rows: UnsafePointer<Float>, shape: PoolingShape, _ values: UnsafeMutablePointer<Float>,
    _ indices: UnsafeMutablePointer<Float>
  ) {
    shape.visitWindowsOfRowPair { outputOffset, inputOffsets in
      visitChannels(shape.channels) { channel, access in
        var maximum = access.load(rows + inputOffsets[0] + channel)
        var maximumIndex = Lanes.zero
        updateMaximum(&maximum, &maximumIndex, with: access.load(rows + inputOffsets[1] + channel), at: 1)
        updateMaximum(&maximum, &maximumIndex, with: access.load(rows + inputOffsets[2] + channel), at: 2)
        updateMaximum(&maximum, &maximumIndex, with: access.load(rows + inputOffsets[3] + channel), at: 3)
        access.store(maximum, to: values + outputOffset + channel)
        access.store(maximumIndex, to: indices + outputOffset + channel)
      }
    }
  }

  /// Copies the elements of two input rows that `indices` selects to one output row.
  static func gatherRowPair(
    _ rows: UnsafePointer<Float>, shape: PoolingShape, _ indices: UnsafePointer<Float>,
    to values: UnsafeMutablePointer<Float>
  ) {
    shape.visitWindowsOfRowPair { outputOffset, inputOffsets in
      visitChannels(shape.channels) { channel, access in
        let maximumIndex = access.load(indices + outputOffset + channel)
        var value = access.load(rows + inputOffsets[0] + channel)
        value.replace(with: access.load(rows + inputOffsets[1] + channel), where: maximumIndex .== 1)
        value.replace(with: access.load(rows + inputOffsets[2] + channel), where: maximumIndex .== 2)
        value.replace(with: access.load(rows + inputOffsets[3] + channel), where: maximumIndex .== 3)
        access.store(value, to: values + outputOffset + channel)
      }
    }
  }

  /// Writes each value of an output row to its index in a 2 x 2 window of two input rows, and zeros to the rest of the
  /// window. An odd last column is not written.
  static func scatterRowPair(
    _ values: UnsafePointer<Float>, _ indices: UnsafePointer<Float>, shape: PoolingShape,
    to rows: UnsafeMutablePointer<Float>
  ) {
    shape.visitWindowsOfRowPair { outputOffset, inputOffsets in
      visitChannels(shape.channels) { channel, access in
        let value = access.load(values + outputOffset + channel)
        let maximumIndex = access.load(indices + outputOffset + channel)
        access.store(.zero.replacing(with: value, where: maximumIndex .== 0), to: rows + inputOffsets[0] + channel)
        access.store(.zero.replacing(with: value, where: maximumIndex .== 1), to: rows + inputOffsets[1] + channel)
        access.store(.zero.replacing(with: value, where: maximumIndex .== 2), to: rows + inputOffsets[2] + channel)
        access.store(.zero.replacing(with: value, where: maximumIndex .== 3), to: rows + inputOffsets[3] + channel)
      }
    }
  }
}
