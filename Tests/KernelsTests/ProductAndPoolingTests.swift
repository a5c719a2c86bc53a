import Kernels
import Randomness
import Testing

@Suite struct DenseProductTests {
  private static let oddSizes = [1, 2, 3, 5, 7, 11, 16, 17, 32, 33]

  @Test(arguments: [false, true], [false, true])
  func `products of any size match the definition`(transposesLeft: Bool, transposesRight: Bool) {
    for rows in Self.oddSizes {
      for columns in Self.oddSizes {
        for inner in Self.oddSizes {
          let error = error(rows, columns, inner, transposesLeft, transposesRight)
          #expect(error < 5e-6, "\(rows) x \(inner) times \(inner) x \(columns): \(error)")
        }
      }
    }
  }

  /// Sizes around and beyond the limit above which oneDNN multiplies.
  @Test(arguments: [(6, 16, 512), (7, 16, 513), (3, 64, 128), (5, 64, 129), (13, 100, 768), (48, 112, 80)])
  func `products around the limit of our microkernels match the definition`(rows: Int, columns: Int, inner: Int) {
    for transposesLeft in [false, true] {
      for transposesRight in [false, true] {
        let error = error(rows, columns, inner, transposesLeft, transposesRight)
        #expect(error < 5e-6, "transposed: \(transposesLeft), \(transposesRight): \(error)")
      }
    }
  }

  @Test func `a product with an empty inner dimension is zero`() {
    let product = DenseProduct.multiply(
      Buffer([]), isTransposed: false, Buffer([]), isTransposed: false, rows: 2, columns: 3, inner: 0)
    #expect(product.array == [0, 0, 0, 0, 0, 0])
    let empty = DenseProduct.multiply(
      Buffer([]), isTransposed: false, Buffer([1, 2]), isTransposed: false, rows: 0, columns: 2, inner: 1)
    #expect(empty.array.isEmpty)
  }

  private func error(_ rows: Int, _ columns: Int, _ inner: Int, _ left: Bool, _ right: Bool) -> Double {
    var random = RandomGenerator(seed: UInt64(rows * 10_000 + columns * 100 + inner))
    let a = (0..<rows * inner).map { _ in Float(random.uniform(in: -1...1)) }
    let b = (0..<inner * columns).map { _ in Float(random.uniform(in: -1...1)) }
    let product = DenseProduct.multiply(
      Buffer(a), isTransposed: left, Buffer(b), isTransposed: right, rows: rows, columns: columns, inner: inner)
    return relativeError(product, at: 0..<rows * columns) { index in
      let (row, column) = index.quotientAndRemainder(dividingBy: columns)
      return (0..<inner).reduce(0) { sum, k in
        sum + Double(left ? a[k * rows + row] : a[row * inner + k])
          * Double(right ? b[column * inner + k] : b[k * columns + column])
      }
    }
  }
}

@Suite struct MaxPoolingTests {
  /// The indices of the inputs of each output, in reading order.
  private func windows(of shape: PoolingShape) -> [[Int]] {
    func pixels(_ axis: Window.Axis, _ size: Int) -> [[Int]] {
      (0..<axis.outputSize(for: size)).map { position in
        (0..<axis.size).map { position * axis.stride + $0 * axis.dilation - axis.paddingBefore }
          .filter((0..<size).contains)
      }
    }

    return (0..<shape.batch).flatMap { image in
      pixels(shape.window.rows, shape.height).flatMap { rows in
        pixels(shape.window.columns, shape.width).flatMap { columns in
          (0..<shape.channels).map { channel in
            rows.flatMap { row in
              columns.map { ((image * shape.height + row) * shape.width + $0) * shape.channels + channel }
            }
          }
        }
      }
    }
  }

  private static let halvingShapes = [1, 2, 3, 4, 7].flatMap { height in
    [1, 2, 5, 6].flatMap { width in
      [1, 3, 8, 19].map { PoolingShape(batch: 2, height: height, width: width, channels: $0) }
    }
  }

  private static let otherShapes = [
    Window(3, stride: 2, padding: 1), Window(2, stride: 1), Window(3, stride: 3),
    Window(rows: .init(3, stride: 1, dilation: 2, paddingBefore: 2, paddingAfter: 1), columns: .init(1, stride: 2)),
  ].flatMap { window in
    [1, 3, 8, 19].map { PoolingShape(batch: 2, height: 7, width: 6, channels: $0, window: window) }
  }

  /// Few different values, so that many windows have several extremes. With scales, channels pool maxima and minima
  /// alternately.
  @Test(arguments: halvingShapes + otherShapes, [false, true]) func `of equal extremes, the first is pooled`(
    shape: PoolingShape, isScaled: Bool
  ) {
    let channels = shape.channels
    var random = RandomGenerator(seed: 3)
    let values = (0..<shape.inputCount).map { _ in Float(random.uniform(below: 4)) - 2 }
    let scale = (0..<channels).map { isScaled && !$0.isMultiple(of: 2) ? Float(-0.5) : 2 }
    let (extremes, indices) = MaxPooling.maximum(
      Buffer(values), shape: shape, scale: isScaled ? Buffer(scale) : nil)
    let expected = windows(of: shape).map { window in
      window.dropFirst().reduce(window[0]) {
        values[$1] * scale[$1 % channels] > values[$0] * scale[$0 % channels] ? $1 : $0
      }
    }
    #expect(extremes.array == expected.map { values[$0] })

    let others = (0..<shape.inputCount).map { _ in Float(random.uniform(in: -1...1)) }
    #expect(MaxPooling.gather(Buffer(others), indices).array == expected.map { others[$0] })

    var scattered = [Float](repeating: 0, count: shape.inputCount)
    for (value, index) in expected.enumerated() {
      scattered[index] += Float(value)
    }
    #expect(MaxPooling.scatter(Buffer(expected.indices.map(Float.init)), indices).array == scattered)
  }

  /// So that a diverged model is noticed.
  @Test(arguments: [1, 8, 9], [2, 3]) func `the maximum of a window with NaN is NaN`(channels: Int, size: Int) {
    let shape = PoolingShape(
      batch: 1, height: size, width: size, channels: channels, window: Window(size, stride: size))
    for position in 0..<size * size {
      for others in [Float(5), -.infinity, .infinity] {
        var values = [Float](repeating: others, count: shape.inputCount)
        values[position * channels] = .nan
        let maxima = MaxPooling.maximum(Buffer(values), shape: shape).values.array
        #expect(maxima.map(\.isNaN) == (0..<channels).map { $0 == 0 })
      }
    }
  }

  @Test func `infinities are ordered`() {
    let shape = PoolingShape(batch: 1, height: 2, width: 4, channels: 1)
    let values: [Float] = [-.infinity, -.infinity, -1, .infinity, -.infinity, -3e38, 0, 2]
    #expect(MaxPooling.maximum(Buffer(values), shape: shape).values.array == [-3e38, .infinity])
  }
}
