import Microkernels

/// The im2col matrix of some rows of the output, for one group of channels: the pixels under the window, with a row for
/// each output pixel.
///
/// The matrix can be implicit: it is not stored, and our microkernels read padded copies of the image's rows instead.
/// This requires a single group, weights that are small enough for these microkernels, and at least eight contiguous
/// floats under each row of the window.
struct Im2colMatrix {
  let shape: ConvolutionShape

  /// The number of columns, one for each input channel of each element of the window. If the number is odd, a column of
  /// zeros makes it even: the gradient with respect to the weights has as many rows, and our microkernels process four
  /// or six rows at a time.
  let depth: Int

  /// The elements of the matrix, output pixels x `depth`. The buffer is empty if the matrix is implicit.
  let storage: Buffer

  private let isImplicit: Bool

  /// Input rows with horizontal padding. The buffer holds all rows under the window if the matrix is implicit, and
  /// otherwise one row at a time.
  private let paddedRows: Buffer

  /// The length of a padded row, in floats.
  private let paddedRowLength: Int

  private let groupInputs: Int
  private let groupOutputs: Int

  /// Creates a matrix for `rows` rows of the output.
  /// - Parameter holdsGradient: whether the matrix is filled by `setProduct`, not from images.
  init(shape: ConvolutionShape, rows: Int, holdsGradient: Bool = false) {
    self.shape = shape
    depth = Self.depth(of: shape)
    groupInputs = shape.inputChannels / shape.groups
    groupOutputs = shape.outputChannels / shape.groups
    let axis = shape.window.columns
    paddedRowLength = (shape.width + axis.paddingBefore + axis.paddingAfter) * groupInputs
    let hasLongRuns = axis.dilation == 1 && axis.size * groupInputs >= 8
    let fitsMicrokernels = groupOutputs.isMultiple(of: panelWidth) && depth * groupOutputs <= maxSmallMatrixSize
    isImplicit = !holdsGradient && shape.groups == 1 && hasLongRuns && fitsMicrokernels
    storage = Buffer(repeating: 0, count: isImplicit ? 0 : rows * shape.outputWidth * depth)
    paddedRows = Buffer(repeating: 0, count: (isImplicit ? shape.window.rows.size : 1) * paddedRowLength)
  }

  static func depth(of shape: ConvolutionShape) -> Int {
    (shape.window.elementCount * shape.inputChannels / shape.groups + 1) / 2 * 2
  }

  /// Returns the number of output rows that are processed at once: one if the weights are small enough for our
  /// microkernels, so that the matrix stays in the first-level cache. Otherwise it is as many rows as the second-level
  /// cache holds, but at least 512 pixels, since oneDNN copies the weights for each product.
  static func rowsPerBlock(_ shape: ConvolutionShape) -> Int {
    let depth = depth(of: shape)
    guard depth * shape.outputChannels / shape.groups > maxSmallMatrixSize else { return 1 }
    let pixels = max(512, (1 << 18) / depth)
    return max(1, min(shape.batch * shape.outputHeight, pixels / max(1, shape.outputWidth)))
  }

  /// Returns the weights of a group as a matrix that is padded with zeros: `depth` x output channels of the group.
  static func paddedWeights(_ weights: Buffer, group: Int, _ shape: ConvolutionShape) -> Buffer {
    let outputs = shape.outputChannels / shape.groups
    let result = Buffer(repeating: 0, count: depth(of: shape) * outputs)
    for row in 0..<shape.window.elementCount * shape.inputChannels / shape.groups {
      (result.pointer + row * outputs).update(
        from: weights.pointer + row * shape.outputChannels + group * outputs, count: outputs)
    }
    return result
  }

  /// Copies the pixels under the window into the matrix (im2col), or if it is implicit, only into `paddedRows`.
  /// - Parameter rows: rows of the output, counted over the whole batch.
  func fill(from input: Buffer, rows: Range<Int>, group: Int) {
    let axis = shape.window.columns
    let runLength = axis.size * groupInputs
    for (blockRow, row) in rows.enumerated() {
      for windowRow in 0..<shape.window.rows.size {
        let source = fillPaddedRow(from: input, row: row, windowRow: windowRow, group: group)
        if isImplicit { continue }
        var target = storage.pointer + blockRow * shape.outputWidth * depth + windowRow * runLength
        let step = axis.stride * groupInputs
        if axis.dilation > 1 {
          for x in 0..<shape.outputWidth {
            for element in 0..<axis.size {
              (target + element * groupInputs).update(
                from: source + x * step + element * axis.dilation * groupInputs, count: groupInputs)
            }
            target += depth
          }
        } else if runLength == 3 {
          // The copy is unrolled for gray images and windows that are three pixels wide.
          for x in 0..<shape.outputWidth {
            target[0] = source[x * step]
            target[1] = source[x * step + 1]
            target[2] = source[x * step + 2]
            target += depth
          }
        } else {
          for x in 0..<shape.outputWidth {
            copy(source + x * step, to: target, count: runLength)
            target += depth
          }
        }
      }
    }
  }

  /// Copies floats eight at a time, which is faster than `memcpy` for short runs. If `count` is not a multiple of
  /// eight, some floats are copied twice.
  @inline(__always)
  private func copy(_ source: UnsafePointer<Float>, to target: UnsafeMutablePointer<Float>, count: Int) {
    guard count >= 8 else {
      for index in 0..<count {
        target[index] = source[index]
      }
      return
    }
    for index in stride(from: 0, to: count - 7, by: 8) {
      Lanes(at: source + index).store(to: target + index)
    }
    Lanes(at: source + count - 8).store(to: target + count - 8)
  }

  /// Adds each element of the matrix to its pixel in `gradient` (col2im). This is the adjoint of `fill`.
  func add(to gradient: Buffer, rows: Range<Int>, group: Int) {
    let axis = shape.window.columns
    for (blockRow, row) in rows.enumerated() {
      for windowRow in 0..<shape.window.rows.size {
        guard let rowOffset = imageRowOffset(row, windowRow: windowRow) else { continue }
        paddedRows.pointer.update(repeating: 0, count: paddedRows.count)
        // Neighbouring outputs add to the same inputs. This order of loops makes consecutive additions independent.
        for element in 0..<axis.size {
          var from =
            storage.pointer + blockRow * shape.outputWidth * depth + (windowRow * axis.size + element) * groupInputs
          var to = paddedRows.pointer + element * axis.dilation * groupInputs
          guard groupInputs > 1 else {
            for x in 0..<shape.outputWidth {
              to[x * axis.stride] += from[x * depth]
            }
            continue
          }
          for _ in 0..<shape.outputWidth {
            for index in 0..<groupInputs {
              to[index] += from[index]
            }
            from += depth
            to += axis.stride * groupInputs
          }
        }
        let pixels = paddedRows.pointer + axis.paddingBefore * groupInputs
        guard shape.groups > 1 else {
          for element in 0..<shape.width * groupInputs {
            gradient.pointer[rowOffset + element] += pixels[element]
          }
          continue
        }
        for x in 0..<shape.width {
          let to = gradient.pointer + rowOffset + x * shape.inputChannels + group * groupInputs
          for index in 0..<groupInputs {
            to[index] += pixels[x * groupInputs + index]
          }
        }
      }
    }
    // `fill` relies on zeros in the padding, to which this function has added.
    paddedRows.pointer.update(repeating: 0, count: paddedRows.count)
  }

  /// Multiplies the matrix by a group's weights, and writes the product to the group's channels of the output pixels at
  /// `target`.
  func multiply(_ weights: Buffer, rows: Int, into target: UnsafeMutablePointer<Float>, group: Int) {
    if isImplicit {
      return microkernels.multiply(
        PanelProduct(
          rows: shape.outputWidth, panels: groupOutputs / panelWidth,
          .init(
            paddedRows.pointer, rowStride: shape.window.columns.stride * groupInputs, runs: shape.window.rows.size,
            runStride: paddedRowLength, runLength: shape.window.columns.size * groupInputs, innerStride: 1),
          .init(weights.pointer, rowStride: groupOutputs, panelStride: panelWidth),
          into: .init(target, rowStride: groupOutputs, panelStride: panelWidth)))
    }
    matrixMultiply(
      rows: rows * shape.outputWidth, columns: groupOutputs, inner: depth, MatrixView(storage.pointer, stride: depth),
      MatrixView(weights.pointer, stride: groupOutputs), into: target + group * groupOutputs,
      stride: shape.outputChannels)
  }

  /// Adds the transposed matrix times rows of the cotangent to the gradient with respect to the weights.
  func addProduct(with cotangent: UnsafePointer<Float>, rows: Int, to sums: UnsafeMutablePointer<Float>, group: Int) {
    if isImplicit {
      let runLength = shape.window.columns.size * groupInputs
      var product = PanelProduct(
        rows: runLength, panels: groupOutputs / panelWidth,
        .init(
          paddedRows.pointer, rowStride: 1, runLength: shape.outputWidth,
          innerStride: shape.window.columns.stride * groupInputs),
        .init(cotangent, rowStride: groupOutputs, panelStride: panelWidth),
        into: .init(sums, rowStride: groupOutputs, panelStride: panelWidth), accumulates: true)
      product.batch = .init(
        count: shape.window.rows.size, leftStride: paddedRowLength, rightStride: 0,
        resultStride: runLength * groupOutputs)
      return microkernels.multiply(product)
    }
    matrixMultiply(
      rows: depth, columns: groupOutputs, inner: rows * shape.outputWidth,
      MatrixView(storage.pointer, stride: depth, isTransposed: true),
      MatrixView(cotangent + group * groupOutputs, stride: shape.outputChannels), into: sums + group * groupOutputs,
      stride: shape.outputChannels, accumulates: true)
  }

  /// Sets the matrix to the product of rows of the cotangent and the transpose of a group's weights.
  func setProduct(of cotangent: UnsafePointer<Float>, rows: Int, _ weights: Buffer, group: Int) {
    matrixMultiply(
      rows: rows * shape.outputWidth, columns: depth, inner: groupOutputs,
      MatrixView(cotangent + group * groupOutputs, stride: shape.outputChannels),
      MatrixView(weights.pointer, stride: groupOutputs, isTransposed: true), into: storage.pointer, stride: depth)
  }

  /// Copies the input row under a row of the window to `paddedRows`, or zeros if it is outside the image.
  /// - Parameter row: the row of the output, counted over the whole batch.
  private func fillPaddedRow(from input: Buffer, row: Int, windowRow: Int, group: Int) -> UnsafePointer<Float> {
    let padded = paddedRows.pointer + (isImplicit ? windowRow * paddedRowLength : 0)
    let pixels = padded + shape.window.columns.paddingBefore * groupInputs
    if let source = imageRowOffset(row, windowRow: windowRow) {
      if shape.groups == 1 {
        pixels.update(from: input.pointer + source, count: shape.width * groupInputs)
      } else {
        for x in 0..<shape.width {
          (pixels + x * groupInputs).update(
            from: input.pointer + source + x * shape.inputChannels + group * groupInputs, count: groupInputs)
        }
      }
    } else {
      pixels.update(repeating: 0, count: shape.width * groupInputs)
    }
    return UnsafePointer(padded)
  }

  /// Returns the offset of the input row under a row of the window; `nil` if it is outside the image.
  /// - Parameter row: the row of the output, counted over the whole batch.
  private func imageRowOffset(_ row: Int, windowRow: Int) -> Int? {
    let (image, position) = row.quotientAndRemainder(dividingBy: shape.outputHeight)
    let y = shape.window.rows.pixel(at: position, element: windowRow)
    guard y >= 0, y < shape.height else { return nil }
    return (image * shape.height + y) * shape.width * shape.inputChannels
  }
}
