import Microkernels

/// Convolution as a matrix product over the pixels under the window, for whole panels of 16 channels.
///
/// The left operand is the im2col matrix: a row for each position of the window, a column for each input channel of
/// each element. It is not stored: the microkernels read the images through the offsets of their pixels (Dukhan, 2019,
/// "The Indirect Convolution Algorithm"). Only the gradient with respect to the weights copies parts of it.
enum IndirectConvolution {
  /// Writes the convolution to `target`. If there is a bias, adds it and applies ReLU.
  static func convolve(
    _ input: Buffer, _ weights: Buffer, _ bias: Buffer?, _ shape: ConvolutionShape,
    into target: UnsafeMutablePointer<Float>
  ) {
    let patches = ImagePatches(ofInput: input, shape)
    let outputs = shape.outputChannels
    let packedWeights = packed(weights, shape, for: patches, isTransposed: false)
    visitBlocks(of: patches.count) { positions in
      let result = target + positions.lowerBound * outputs
      multiply(patches, positions, packedWeights, resultChannels: outputs, into: result)
      if let bias { ElementWise.addBiasRelu(to: result, count: positions.count * outputs, bias) }
    }
  }

  /// Returns the gradient with respect to the input, using one matrix product per pair of a row phase and a column
  /// phase.
  static func inputGradient(weights: Buffer, cotangent: Buffer, _ shape: ConvolutionShape) -> Buffer {
    let gradient = Buffer(uninitialized: shape.inputCount)
    let inputs = shape.inputChannels
    let columnPhases = StridePhase.ofInputGradient(shape.window.columns, inputSize: shape.width)
    for rowPhase in StridePhase.ofInputGradient(shape.window.rows, inputSize: shape.height) {
      for columnPhase in columnPhases {
        let patches = ImagePatches(ofCotangent: cotangent, shape, rows: rowPhase, columns: columnPhase)
        let packedWeights = packed(weights, shape, for: patches, isTransposed: true)
        visitBlocks(of: patches.count) { positions in
          let sums = Buffer(uninitialized: positions.count * inputs)
          multiply(patches, positions, packedWeights, resultChannels: inputs, into: sums.pointer)
          patches.visit(positions) { index, image, row, column in
            let pixel = (image * shape.height + rowPhase.position(row)) * shape.width + columnPhase.position(column)
            (gradient.pointer + pixel * inputs).update(from: sums.pointer + index * inputs, count: inputs)
          }
        }
      }
    }
    return gradient
  }

  /// Returns the gradient with respect to the weights. The threads divide the columns of the im2col matrix, not its
  /// rows, so that the order of summation does not depend on their number.
  static func weightGradient(input: Buffer, cotangent: Buffer, _ shape: ConvolutionShape) -> Buffer {
    let patches = ImagePatches(ofInput: input, shape)
    let outputs = shape.outputChannels
    let gradient = Buffer(uninitialized: shape.weightCount)
    Threads.parallelFor(patches.elementCount * patches.channels / panelWidth, flushesSubnormals: true) { panels in
      let blockSize = min(patches.count, maxBlockSize)
      let packedColumns = PackedIm2col(positions: blockSize, panels: panelsPerProduct)
      let packedCotangent = Buffer(uninitialized: blockSize * outputs)
      visitBlocks(of: patches.count, isParallel: false) { positions in
        for panel in 0..<outputs / panelWidth {
          copyPanel(
            cotangent.pointer + positions.lowerBound * outputs + panel * panelWidth, rowStride: outputs,
            rows: positions.count, into: packedCotangent.pointer + panel * positions.count * panelWidth)
        }
        for first in stride(from: panels.lowerBound, to: panels.upperBound, by: panelsPerProduct) {
          let productPanels = first..<min(first + panelsPerProduct, panels.upperBound)
          packedColumns.fill(patches, positions, productPanels)
          var product = PanelProduct(
            rows: panelWidth, panels: outputs / panelWidth,
            .init(packedColumns.buffer.pointer, rowStride: 1, runLength: positions.count, innerStride: panelWidth),
            .init(packedCotangent.pointer, rowStride: panelWidth, panelStride: positions.count * panelWidth),
            into: .init(gradient.pointer + first * panelWidth * outputs, rowStride: outputs, panelStride: panelWidth),
            accumulates: positions.lowerBound > 0)
          product.batch = .init(
            count: productPanels.count, leftStride: packedColumns.panelStride, rightStride: 0,
            resultStride: panelWidth * outputs)
          microkernels.multiply(product)
        }
      }
    }
    return gradient
  }

  /// Multiplies the patches at some positions by the weights. The result is a matrix of positions x result channels.
  private static func multiply(
    _ patches: ImagePatches, _ positions: Range<Int>, _ packedWeights: Buffer, resultChannels: Int,
    into result: UnsafeMutablePointer<Float>
  ) {
    // If the stride exceeds the window, some pixels are never under it.
    guard patches.elementCount > 0 else {
      result.update(repeating: 0, count: positions.count * resultChannels)
      return
    }
    patches.withOffsets(ofElements: 0..<patches.elementCount, at: positions) { offsets in
      // A product covers several elements, or some of the channels of one element.
      let elementsPerProduct = max(1, maxInnerSize / patches.channels)
      for element in stride(from: 0, to: patches.elementCount, by: elementsPerProduct) {
        for channel in stride(from: 0, to: patches.channels, by: maxInnerSize) {
          microkernels.multiply(
            PanelProduct(
              rows: positions.count, panels: resultChannels / panelWidth,
              .init(
                patches.source.pointer + channel, offsets: offsets + element * positions.count, rows: positions.count,
                runs: min(elementsPerProduct, patches.elementCount - element),
                runLength: min(maxInnerSize, patches.channels - channel)),
              .init(
                packedWeights.pointer + (element * patches.channels + channel) * panelWidth, rowStride: panelWidth,
                panelStride: patches.elementCount * patches.channels * panelWidth),
              into: .init(result, rowStride: resultChannels, panelStride: panelWidth),
              accumulates: element > 0 || channel > 0))
        }
      }
    }
  }

  /// The maximum number of positions per block.
  private static let maxBlockSize = 512

  /// The maximum inner dimension of one product. With this limit, four panels of the weights take at most 16 KiB, half
  /// of a first-level cache.
  private static let maxInnerSize = 64

  /// The number of panels of the im2col matrix that are copied and multiplied at once.
  private static let panelsPerProduct = 8

  /// Divides the positions into blocks of nearly equal size, and calls `body` for each. The blocks do not depend on the
  /// number of threads.
  private static func visitBlocks(of positions: Int, isParallel: Bool = true, _ body: (Range<Int>) -> Void) {
    let blockCount = (positions + maxBlockSize - 1) / maxBlockSize

    func visit(_ blocks: Range<Int>) {
      for block in blocks {
        body(positions * block / blockCount..<positions * (block + 1) / blockCount)
      }
    }

    if isParallel {
      Threads.parallelFor(blockCount, flushesSubnormals: true, visit)
    } else {
      visit(0..<blockCount)
    }
  }

  /// Returns the weights of the window's elements that `patches` contains, in panels of 16 result channels: panel x
  /// element x source channel x 16.
  /// - Parameter isTransposed: whether the result is the gradient with respect to the input. Its source, the cotangent,
  ///   has the output's channels.
  private static func packed(
    _ weights: Buffer, _ shape: ConvolutionShape, for patches: ImagePatches, isTransposed: Bool
  ) -> Buffer {
    let inputs = shape.inputChannels
    let outputs = shape.outputChannels
    let elements = patches.rows.elements.flatMap { row in
      patches.columns.elements.map { row * shape.window.columns.size + $0 }
    }
    let panels = (isTransposed ? inputs : outputs) / panelWidth
    let buffer = Buffer(uninitialized: panels * patches.elementCount * patches.channels * panelWidth)
    Threads.parallelFor(panels, flushesSubnormals: true) { range in
      for panel in range {
        for (index, element) in elements.enumerated() {
          let target = buffer.pointer + (panel * elements.count + index) * patches.channels * panelWidth
          let matrix = weights.pointer + element * inputs * outputs
          if isTransposed {
            transpose(
              matrix + panel * panelWidth * outputs, rowStride: outputs, into: target, rowStride: panelWidth,
              rows: panelWidth, columns: outputs)
          } else {
            copyPanel(matrix + panel * panelWidth, rowStride: outputs, rows: inputs, into: target)
          }
        }
      }
    }
    return buffer
  }
}

/// Copies 16 adjacent columns of a matrix.
private func copyPanel(
  _ source: UnsafePointer<Float>, rowStride: Int, rows: Int, into target: UnsafeMutablePointer<Float>
) {
  for row in 0..<rows {
    (target + row * panelWidth).update(from: source + row * rowStride, count: panelWidth)
  }
}
