/// Operations on each row of a matrix by itself: softmax and standardization, and their gradients.
package enum Rows {
  /// Returns the softmax of each row. The row's maximum is subtracted first to avoid overflow.
  package static func softmax(_ x: Buffer, rowLength: Int) -> Buffer {
    if let device = x.device { return device.softmax(x, rowLength: rowLength) }
    let result = Buffer(uninitialized: x.count)
    forEachRow(x.count, rowLength) { start in
      let from = x.pointer + start
      let to = result.pointer + start
      microkernels.map(.exponential(offset: maximum(from, rowLength)), from, times: nil, into: to, count: rowLength)
      let total = sum(rowLength) { index, access in access.load(to + index) }
      visitChannels(rowLength) { index, access in access.store(access.load(to + index) / total, to: to + index) }
    }
    return result
  }

  /// Returns the gradient with respect to the input of `softmax`: y (g - <g, y>).
  /// - Parameters:
  ///   - cotangent: g, the gradient with respect to the output. The result reuses this memory if it is not shared.
  ///   - output: y, the result of `softmax`.
  package static func softmaxGradient(_ cotangent: consuming Buffer, output: Buffer, rowLength: Int) -> Buffer {
    if let device = commonDevice(cotangent, output) {
      return device.softmaxGradient(cotangent, output: output, rowLength: rowLength)
    }
    let result = Buffer.reusing(&cotangent)
    let gradient = cotangent.pointer
    forEachRow(output.count, rowLength) { start in
      let from = gradient + start
      let y = output.pointer + start
      let to = result.pointer + start
      let product = sum(rowLength) { index, access in access.load(from + index) * access.load(y + index) }
      visitChannels(rowLength) { index, access in
        access.store((access.load(from + index) - product) * access.load(y + index), to: to + index)
      }
    }
    return result
  }

  /// Returns (x - mean) / sqrt(variance + epsilon) for each row.
  package static func standardize(_ x: Buffer, rowLength: Int, epsilon: Float) -> Buffer {
    if let result = x.device?.apply(.layerNormalization(rowLength: rowLength, epsilon: epsilon), to: [x]) {
      return result.values
    }
    let result = Buffer(uninitialized: x.count)
    forEachRow(x.count, rowLength) { start in
      let from = x.pointer + start
      let to = result.pointer + start
      let (mean, factor) = standardization(of: from, rowLength, epsilon)
      visitChannels(rowLength) { index, access in
        access.store((access.load(from + index) - mean) * factor, to: to + index)
      }
    }
    return result
  }

  /// Returns the gradient with respect to the input of `standardize`, which is
  /// (g - mean(g) - y mean(g y)) / sqrt(variance + epsilon).
  /// - Parameters:
  ///   - cotangent: g, the gradient with respect to the output. The result reuses this memory if it is not shared.
  ///   - output: y, the result of `standardize`.
  package static func standardizeGradient(
    _ cotangent: consuming Buffer, output: Buffer, x: Buffer, rowLength: Int, epsilon: Float
  ) -> Buffer {
    // A device computes the statistics again, as the CPU does.
    let forward = commonDevice(cotangent, x)?.apply(
      .layerNormalization(rowLength: rowLength, epsilon: epsilon), to: [x])
    if let gradient = forward?.pullback(cotangent, [true])[0] { return gradient }
    let result = Buffer.reusing(&cotangent)
    let gradient = cotangent.pointer
    forEachRow(output.count, rowLength) { start in
      let from = gradient + start
      let y = output.pointer + start
      let to = result.pointer + start
      let factor = standardization(of: x.pointer + start, rowLength, epsilon).factor
      let mean = sum(rowLength) { index, access in access.load(from + index) } / Float(rowLength)
      let dotProduct = sum(rowLength) { index, access in access.load(from + index) * access.load(y + index) }
      let product = dotProduct / Float(rowLength)
      visitChannels(rowLength) { index, access in
        let value = access.load(from + index) - mean - access.load(y + index) * product
        access.store(value * factor, to: to + index)
      }
    }
    return result
  }

  /// Returns the mean of a row and the factor 1 / sqrt(variance + epsilon).
  @inline(__always) private static func standardization(
    of row: UnsafePointer<Float>, _ length: Int, _ epsilon: Float
  ) -> (mean: Float, factor: Float) {
    let mean = sum(length) { index, access in access.load(row + index) } / Float(length)
    let squares = sum(length) { index, access in
      let difference = access.load(row + index) - mean
      return difference * difference
    }
    return (mean, 1 / (squares / Float(length) + epsilon).squareRoot())
  }

  @inline(__always) private static func forEachRow(_ count: Int, _ rowLength: Int, _ body: (_ start: Int) -> Void) {
    precondition(rowLength > 0 && count.isMultiple(of: rowLength), "rows must be whole and not empty")
    Threads.parallelFor(count / rowLength, grainSize: max(1, (1 << 14) / rowLength), flushesSubnormals: true) { rows in
      for row in rows {
        body(row * rowLength)
      }
    }
  }

  /// Returns the sum of `term` over a row. Four vectors are summed separately, so that no addition has to wait for the
  /// one before.
  @inline(__always)
  private static func sum(_ length: Int, _ term: (_ index: Int, _ access: LaneAccess) -> Lanes) -> Float {
    var sums = InlineArray<4, Lanes>(repeating: .zero)
    var start = 0
    while start + 32 <= length {
      for vector in 0..<4 {
        sums[vector] += term(start + 8 * vector, LaneAccess(isFull: true))
      }
      start += 32
    }
    var lanes = sums[0] + sums[1] + (sums[2] + sums[3])
    var rest = Float(0)
    visitChannels(length - start) { index, access in
      let value = term(start + index, access)
      // If a single element was loaded, only the first lane is meaningful.
      if access.isFull {
        lanes += value
      } else {
        rest += value[0]
      }
    }
    return lanes.sum() + rest
  }

  /// Returns the maximum of a row, ignoring NaN.
  @inline(__always) private static func maximum(_ row: UnsafePointer<Float>, _ length: Int) -> Float {
    var lanes = Lanes(repeating: -.infinity)
    var rest = -Float.infinity
    visitChannels(length) { index, access in
      let value = access.load(row + index)
      if access.isFull {
        lanes.replace(with: value, where: value .> lanes)
      } else {
        rest = max(rest, value[0])
      }
    }
    return max(lanes.max(), rest)
  }
}
