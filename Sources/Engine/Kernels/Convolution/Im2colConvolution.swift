/// Convolution as a matrix product with the im2col matrix, a copy of the pixels under the window, for some rows of the
/// output at a time, so that the matrix stays in cache. Pooled convolutions process two rows at a time: the full output
/// is never in memory.
enum Im2colConvolution {
  /// Writes the convolution to `output`. If there is a bias, adds it and applies ReLU.
  static func convolve(
    _ input: Buffer, _ weights: Buffer, _ bias: Buffer?, _ shape: ConvolutionShape,
    into output: ConvolutionDispatch.Output
  ) {
    let rowStride = shape.outputWidth * shape.outputChannels
    switch output {
    case .full(let target):
      let groupWeights = (0..<shape.groups).map { Im2colMatrix.paddedWeights(weights, group: $0, shape) }
      // The array may be released after its last use, although pointers into its buffers are still in use.
      defer { extendLifetime(groupWeights) }
      visitBlocks(of: shape) { matrix, rows in
        for group in 0..<shape.groups {
          matrix.fill(from: input, rows: rows, group: group)
          matrix.multiply(
            groupWeights[group], rows: rows.count, into: target + rows.lowerBound * rowStride, group: group)
        }
        if let bias {
          ElementWise.addBiasRelu(to: target + rows.lowerBound * rowStride, count: rows.count * rowStride, bias)
        }
      }
    case .pooled(let values, let indices), .gathered(let values, let indices):
      let pooling = shape.poolingShape
      let pooledStride = pooling.outputWidth * pooling.channels
      let paddedWeights = Im2colMatrix.paddedWeights(weights, group: 0, shape)
      Threads.parallelFor(pooling.rowPairCount, flushesSubnormals: true) { pairs in
        let matrix = Im2colMatrix(shape: shape, rows: 1)
        let rows = Buffer(uninitialized: 2 * rowStride)
        for pair in pairs {
          for half in 0..<2 {
            let row = pooling.upperRow(ofPair: pair) + half
            matrix.fill(from: input, rows: row..<row + 1, group: 0)
            matrix.multiply(paddedWeights, rows: 1, into: rows.pointer + half * rowStride, group: 0)
          }
          let offset = pair * pooledStride
          if case .gathered = output {
            MaxPooling.gatherRowPair(rows.pointer, shape: pooling, indices + offset, to: values + offset)
          } else {
            MaxPooling.poolRowPair(rows.pointer, shape: pooling, values + offset, indices + offset)
          }
          if let bias { ElementWise.addBiasRelu(to: values + offset, count: pooledStride, bias) }
        }
      }
    }
  }

  /// Calls `body` in parallel for each block of output rows, with a matrix that it may fill. Rows are counted over the
  /// whole batch. The blocks are the same for any number of threads.
  private static func visitBlocks(of shape: ConvolutionShape, _ body: (Im2colMatrix, Range<Int>) -> Void) {
    let rows = shape.batch * shape.outputHeight
    let rowsPerBlock = Im2colMatrix.rowsPerBlock(shape)
    Threads.parallelFor((rows + rowsPerBlock - 1) / rowsPerBlock, flushesSubnormals: true) { blocks in
      let matrix = Im2colMatrix(shape: shape, rows: rowsPerBlock)
      for block in blocks {
        body(matrix, block * rowsPerBlock..<min(rows, (block + 1) * rowsPerBlock))
      }
    }
  }

  /// Returns the gradient with respect to the weights. Bands of the output's rows are summed separately, so that the
  /// order of summation does not depend on the number of threads.
  static func weightGradient(
    input: Buffer, cotangent: Buffer, poolingIndices: MaxPooling.Indices?, shape: ConvolutionShape
  ) -> Buffer {
    let paddedWeightCount = Im2colMatrix.depth(of: shape) * shape.outputChannels
    // The sum of each band takes as much memory as the weights, so large weights get few bands.
    let bandCount = paddedWeightCount <= 1 << 14 ? shape.batch * bandsPerImage : bandsForLargeWeights
    let sums = Buffer(repeating: 0, count: bandCount * paddedWeightCount)
    let rowStride = shape.outputWidth * shape.outputChannels
    Threads.parallelFor(bandCount, flushesSubnormals: true) { range in
      let rowsPerBlock = poolingIndices == nil ? Im2colMatrix.rowsPerBlock(shape) : 1
      let matrix = Im2colMatrix(shape: shape, rows: rowsPerBlock)
      // An odd last column is in no pooling window, so it stays zero.
      let scattered = Buffer(repeating: 0, count: poolingIndices == nil ? 0 : 2 * rowStride)
      for band in range {
        let target = sums.pointer + band * paddedWeightCount
        if let poolingIndices {
          let pooling = poolingIndices.shape
          for pair in rows(ofBand: band, of: bandCount, height: pooling.height / 2, batch: shape.batch) {
            let offset = pair * pooling.outputWidth * pooling.channels
            MaxPooling.scatterRowPair(
              cotangent.pointer + offset, poolingIndices.buffer.pointer + offset, shape: pooling, to: scattered.pointer)
            for half in 0..<2 {
              let row = pooling.upperRow(ofPair: pair) + half
              matrix.fill(from: input, rows: row..<row + 1, group: 0)
              matrix.addProduct(with: scattered.pointer + half * rowStride, rows: 1, to: target, group: 0)
            }
          }
        } else {
          let rows = rows(ofBand: band, of: bandCount, height: shape.outputHeight, batch: shape.batch)
          for first in stride(from: rows.lowerBound, to: rows.upperBound, by: rowsPerBlock) {
            let block = first..<min(first + rowsPerBlock, rows.upperBound)
            for group in 0..<shape.groups {
              matrix.fill(from: input, rows: block, group: group)
              matrix.addProduct(
                with: cotangent.pointer + first * rowStride, rows: block.count, to: target, group: group)
            }
          }
        }
      }
    }
    let gradient = Buffer(repeating: 0, count: shape.weightCount)
    for band in 0..<bandCount {
      for index in 0..<shape.weightCount {
        gradient.pointer[index] += sums.pointer[band * paddedWeightCount + index]
      }
    }
    return gradient
  }

  private static let bandsPerImage = 4
  private static let bandsForLargeWeights = 4

  /// Returns the rows of a band, counted over the whole batch, or pairs of rows if the convolution is pooled.
  private static func rows(ofBand band: Int, of bandCount: Int, height: Int, batch: Int) -> Range<Int> {
    guard bandCount == batch * bandsPerImage else {
      return batch * height * band / bandCount..<batch * height * (band + 1) / bandCount
    }
    let (image, part) = band.quotientAndRemainder(dividingBy: bandsPerImage)
    let start = image * height + height * part / bandsPerImage
    let end = image * height + height * (part + 1) / bandsPerImage
    return start..<end
  }

  static func inputGradient(
    weights: Buffer, cotangent: Buffer, poolingIndices: MaxPooling.Indices?, shape: ConvolutionShape
  ) -> Buffer {
    let gradient = Buffer(repeating: 0, count: shape.inputCount)
    let groupWeights = (0..<shape.groups).map { Im2colMatrix.paddedWeights(weights, group: $0, shape) }
    defer { extendLifetime(groupWeights) }
    let rowsPerBlock = poolingIndices == nil ? min(shape.outputHeight, Im2colMatrix.rowsPerBlock(shape)) : 2
    let rowStride = shape.outputWidth * shape.outputChannels
    // Rows of the same image may add to the same pixels, so images are divided among threads.
    Threads.parallelFor(shape.batch, flushesSubnormals: true) { images in
      let matrix = Im2colMatrix(shape: shape, rows: rowsPerBlock, holdsGradient: true)

      func add(_ rows: Range<Int>, _ cotangent: UnsafePointer<Float>) {
        for group in 0..<shape.groups {
          matrix.setProduct(of: cotangent, rows: rows.count, groupWeights[group], group: group)
          matrix.add(to: gradient, rows: rows, group: group)
        }
      }

      if let poolingIndices {
        let pooling = poolingIndices.shape
        let scattered = Buffer(repeating: 0, count: 2 * rowStride)
        let pairsPerImage = pooling.height / 2
        for pair in images.lowerBound * pairsPerImage..<images.upperBound * pairsPerImage {
          let offset = pair * pooling.outputWidth * pooling.channels
          let first = pooling.upperRow(ofPair: pair)
          MaxPooling.scatterRowPair(
            cotangent.pointer + offset, poolingIndices.buffer.pointer + offset, shape: pooling, to: scattered.pointer)
          add(first..<first + 2, scattered.pointer)
        }
      } else {
        for image in images {
          let end = (image + 1) * shape.outputHeight
          for first in stride(from: image * shape.outputHeight, to: end, by: rowsPerBlock) {
            add(first..<min(first + rowsPerBlock, end), cotangent.pointer + first * rowStride)
          }
        }
      }
    }
    return gradient
  }
}
