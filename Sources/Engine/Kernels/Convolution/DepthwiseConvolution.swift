/// Convolution of each channel by itself, computed as a sum over the window instead of a matrix product. Each row is
/// computed for 32 channels at a time, so that their weights and the pixels under the window fit into the first-level
/// cache.
enum DepthwiseConvolution {
  /// Writes the convolution to `target`. If there is a bias, adds it and applies ReLU.
  static func convolve(
    _ input: Buffer, _ weights: Buffer, _ bias: Buffer?, _ shape: ConvolutionShape,
    into target: UnsafeMutablePointer<Float>
  ) {
    let rowLength = shape.outputWidth * shape.outputChannels
    sumOverWindow(input, weights, shape, isTransposed: false, into: target) { row in
      if let bias { ElementWise.addBiasRelu(to: target + row * rowLength, count: rowLength, bias) }
    }
  }

  static func inputGradient(weights: Buffer, cotangent: Buffer, _ shape: ConvolutionShape) -> Buffer {
    let gradient = Buffer(uninitialized: shape.inputCount)
    sumOverWindow(cotangent, weights, shape, isTransposed: true, into: gradient.pointer)
    return gradient
  }

  /// Sets each pixel of the result to the sum, over the elements of the window, of source pixel times weight.
  /// - Parameters:
  ///   - isTransposed: whether the result is the gradient with respect to the input, and the source is the cotangent.
  ///   - finishRow: called with the index of each finished row of the result, counted over the whole batch.
  private static func sumOverWindow(
    _ source: Buffer, _ weights: Buffer, _ shape: ConvolutionShape, isTransposed: Bool,
    into target: UnsafeMutablePointer<Float>, finishRow: (_ row: Int) -> Void = { _ in }
  ) {
    let input = (shape.height, shape.width)
    let output = (shape.outputHeight, shape.outputWidth)
    let (height, width) = isTransposed ? input : output
    let (sourceHeight, sourceWidth) = isTransposed ? output : input
    let channels = shape.inputChannels
    let weightRowLength = shape.window.columns.size * shape.inputChannels
    let rowTaps = WindowTaps(shape.window.rows, size: shape.height, isTransposed: isTransposed)
    let columnTaps = WindowTaps(shape.window.columns, size: shape.width, isTransposed: isTransposed)
    let tiles = PixelTile.dividing(columnTaps, width: width)
    Threads.parallelFor(shape.batch * height, flushesSubnormals: true) { rows in
      for row in rows {
        let (image, y) = row.quotientAndRemainder(dividingBy: height)
        let sourceRow = source.pointer + image * sourceHeight * sourceWidth * channels

        @inline(__always) func sum<let pixels: Int, let vectors: Int, let count: Int>(
          _: RegisterSums<pixels, vectors, count>.Type, _ tile: PixelTile, _ channel: Int, _ access: LaneAccess
        ) {
          var sums = RegisterSums<pixels, vectors, count>()
          let rowTaps = rowTaps[y]
          let columnTaps = columnTaps[tile.column]
          for index in 0..<rowTaps.count {
            let rowTap = rowTaps[index]
            let pixels = sourceRow + rowTap.sourceIndex * sourceWidth * channels + channel
            let weights = weights.pointer + rowTap.elementIndex * weightRowLength + channel
            for index in 0..<columnTaps.count {
              let tap = columnTaps[index]
              sums.addProducts(
                weights + tap.elementIndex * channels, pixels + tap.sourceIndex * channels,
                pixelStride: tile.sourceStep * channels, access)
            }
          }
          sums.store(to: target + (row * width + tile.column) * channels + channel, pixelStride: channels, access)
        }

        var channel = 0
        while channel + 32 <= channels {
          for tile in tiles {
            if tile.isWide {
              sum(RegisterSums<3, 4, 12>.self, tile, channel, LaneAccess(isFull: true))
            } else {
              sum(RegisterSums<1, 4, 4>.self, tile, channel, LaneAccess(isFull: true))
            }
          }
          channel += 32
        }
        visitChannels(channels - channel) { rest, access in
          for tile in tiles {
            if tile.isWide {
              sum(RegisterSums<3, 1, 3>.self, tile, channel + rest, access)
            } else {
              sum(RegisterSums<1, 1, 1>.self, tile, channel + rest, access)
            }
          }
        }
        finishRow(row)
      }
    }
  }

  /// Returns the gradient with respect to the weights. The images are summed separately, so that the order of summation
  /// does not depend on the number of threads.
  static func weightGradient(input: Buffer, cotangent: Buffer, _ shape: ConvolutionShape) -> Buffer {
    let channels = shape.inputChannels
    let columns = shape.window.columns
    let sums = Buffer(repeating: 0, count: shape.batch * shape.weightCount)
    let rowTaps = WindowTaps(shape.window.rows, size: shape.height, isTransposed: false)
    // For each column of the window, these are the positions at which it is over the image and not over padding.
    let columnPositions = (0..<columns.size).map { column -> Range<Int> in
      let inside = (0..<shape.outputWidth).filter { (0..<shape.width).contains(columns.pixel(at: $0, element: column)) }
      guard let first = inside.first, let last = inside.last else { return 0..<0 }
      return first..<last + 1
    }
    Threads.parallelFor(shape.batch, flushesSubnormals: true) { images in
      for image in images {
        for row in 0..<shape.outputHeight {
          let cotangentRow = cotangent.pointer + (image * shape.outputHeight + row) * shape.outputWidth * channels
          let rowTaps = rowTaps[row]

          @inline(__always)
          func sum<let vectors: Int>(_: RegisterSums<1, vectors, vectors>.Type, _ channel: Int, _ access: LaneAccess) {
            for index in 0..<rowTaps.count {
              let tap = rowTaps[index]
              let pixels = input.pointer + (image * shape.height + tap.sourceIndex) * shape.width * channels + channel
              for column in 0..<columns.size {
                let positions = columnPositions[column]
                var products = RegisterSums<1, vectors, vectors>()
                for position in positions.lowerBound..<positions.upperBound {
                  products.addProducts(
                    cotangentRow + position * channels + channel,
                    pixels + columns.pixel(at: position, element: column) * channels, access)
                }
                let element = tap.elementIndex * columns.size + column
                products.add(to: sums.pointer + image * shape.weightCount + element * channels + channel, access)
              }
            }
          }

          var channel = 0
          while channel + 32 <= channels {
            sum(RegisterSums<1, 4, 4>.self, channel, LaneAccess(isFull: true))
            channel += 32
          }
          visitChannels(channels - channel) { sum(RegisterSums<1, 1, 1>.self, channel + $0, $1) }
        }
      }
    }
    let gradient = Buffer(repeating: 0, count: shape.weightCount)
    for image in 0..<shape.batch {
      for index in 0..<shape.weightCount {
        gradient.pointer[index] += sums.pointer[image * shape.weightCount + index]
      }
    }
    return gradient
  }
}

/// Neighboring pixels that are computed together: three with the same elements of the window, or a single one.
private struct PixelTile {
  let column: Int
  let isWide: Bool

  /// The number of source pixels by which the window moves from one pixel to the next.
  let sourceStep: Int

  static func dividing(_ taps: WindowTaps, width: Int) -> [PixelTile] {
    /// Returns the distance in the source from a column's window to the next one; `nil` if the next window has other
    /// elements.
    func step(after column: Int) -> Int? {
      let next = taps[column + 1]
      let taps = taps[column]
      guard let first = taps.first, let nextFirst = next.first, next.count == taps.count,
        nextFirst.elementIndex == first.elementIndex
      else { return nil }
      return nextFirst.sourceIndex - first.sourceIndex
    }

    var tiles: [PixelTile] = []
    var column = 0
    while column < width {
      let sourceStep = column + 2 < width ? step(after: column) : nil
      let isWide = sourceStep != nil && sourceStep == step(after: column + 1)
      tiles.append(PixelTile(column: column, isWide: isWide, sourceStep: sourceStep ?? 0))
      column += isWide ? 3 : 1
    }
    return tiles
  }
}

/// Sums of products, in registers, for some pixels and `vectors` x 8 channels of each. No addition has to wait for the
/// one before, since they belong to different sums. `count` is `pixels` times `vectors`.
private struct RegisterSums<let pixels: Int, let vectors: Int, let count: Int> {
  private var sums = InlineArray<count, Lanes>(repeating: .zero)

  @inline(__always) mutating func addProducts(
    _ factors: UnsafePointer<Float>, _ firstPixel: UnsafePointer<Float>, pixelStride: Int = 0, _ access: LaneAccess
  ) {
    for vector in 0..<vectors {
      let factor = access.load(factors + 8 * vector)
      for pixel in 0..<pixels {
        sums[pixel * vectors + vector].addProduct(factor, access.load(firstPixel + pixel * pixelStride + 8 * vector))
      }
    }
  }

  @inline(__always) func store(to target: UnsafeMutablePointer<Float>, pixelStride: Int, _ access: LaneAccess) {
    for pixel in 0..<pixels {
      for vector in 0..<vectors {
        access.store(sums[pixel * vectors + vector], to: target + pixel * pixelStride + 8 * vector)
      }
    }
  }

  @inline(__always) func add(to target: UnsafeMutablePointer<Float>, _ access: LaneAccess) {
    for vector in 0..<vectors {
      access.store(access.load(target + 8 * vector) + sums[vector], to: target + 8 * vector)
    }
  }
}
