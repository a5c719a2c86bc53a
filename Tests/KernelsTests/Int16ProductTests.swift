import Kernels
import Randomness
import TestKit
import Testing

@Suite struct Int16ProductTests {
  private static func numbers(_ count: Int, seed: UInt64) -> [Float] {
    var random = RandomGenerator(seed: seed)
    return random.uniforms(count, in: -1...1)
  }

  /// The product by its definition, for a right operand of inner x columns.
  private static func exact(_ a: [Float], _ b: [Float], inner: Int) -> [Double] {
    let columns = b.count / inner
    return (0..<a.count / inner * columns).map { index in
      let (row, column) = index.quotientAndRemainder(dividingBy: columns)
      return (0..<inner).reduce(0) { $0 + Double(a[row * inner + $1]) * Double(b[$1 * columns + column]) }
    }
  }

  private static func dense(_ a: [Float], _ b: [Float], inner: Int) -> [Float] {
    Int16Product.dense(Buffer(a), weights: Buffer(b), bias: nil, inner: inner).array
  }

  @Test(arguments: [1, 7, 16, 23, 128, 129, 300], [(1, 5), (4, 16), (11, 33), (17, 80), (300, 70)])
  func `products of any size match the definition`(inner: Int, size: (rows: Int, columns: Int)) {
    let (a, b) = (Self.numbers(size.rows * inner, seed: 1), Self.numbers(inner * size.columns, seed: 2))
    let bias = Self.numbers(size.columns, seed: 3)
    let expected = Self.exact(a, b, inner: inner)
    let dense = Int16Product.dense(Buffer(a), weights: Buffer(b), bias: Buffer(bias), inner: inner).array
    #expect(relativeError(dense, expected.enumerated().map { $1 + Double(bias[$0 % size.columns]) }) < 3e-4)
    let transposed = b.indices.map { b[$0 % inner * size.columns + $0 / inner] }
    for (right, isTransposed) in [(b, false), (transposed, true)] {
      let products = Int16Product.multiply(
        Buffer(a + a), Buffer(right + right.map(-)), isTransposed: isTransposed, factor: 0.3, batch: 2, rows: size.rows,
        columns: size.columns, inner: inner)
      #expect(relativeError(products.array, expected.map { 0.3 * $0 } + expected.map { -0.3 * $0 }) < 3e-4)
    }
  }

  /// A vector times itself has the largest sum that its norm allows.
  @Test(arguments: [1, 2, 3, 50, 64], [1e-12, -1, 1e12] as [Float])
  func `parallel vectors do not overflow`(count: Int, value: Float) {
    let vector = (0..<256).map { $0 % 64 < count ? value : 0 }
    for other in [vector, vector.map(-)] {
      #expect(relativeError(Self.dense(vector, other, inner: 256), Self.exact(vector, other, inner: 256)) < 3e-4)
    }
  }

  @Test func `row's result does not depend on the others, which may be zero or not finite`() {
    let (row, b) = (Self.numbers(200, seed: 1), Self.numbers(200 * 20, seed: 2))
    let others = [0, .nan, .infinity].flatMap { [Float](repeating: 0, count: 199) + [$0] }
    let all = Self.dense(others + Self.numbers(200 * 8, seed: 3).map { 1e6 * $0 } + row, b, inner: 200)
    #expect(Array(all.suffix(20)) == Self.dense(row, b, inner: 200))
    #expect(all.prefix(20).allSatisfy { $0 == 0 } && !all[20..<60].contains(where: \.isFinite))
  }

  @Test func `rounded weights are those that the product uses`() {
    let b = Self.numbers(150 * 21, seed: 2)
    let identity = (0..<150 * 150).map { $0.isMultiple(of: 151) ? Float(1) : 0 }
    let rounded = Int16Product.rounded(Buffer(b), inner: 150).array.map(Double.init)
    #expect(relativeError(Self.dense(identity, b, inner: 150), rounded) < 1e-6 && relativeError(b, rounded) > 1e-5)
  }

  /// Hosts share features only if all their bits are equal.
  @Test func `all instruction sets give the same bits`() {
    let product = Self.dense(Self.numbers(23 * 300, seed: 1), Self.numbers(300 * 85, seed: 2), inner: 300)
    #expect(product.reduce(0) { 31 &* $0 &+ $1.bitPattern } == 776_271_372)
  }

  @Test(
    arguments: [
      Window(1), Window(1, stride: 2), Window(1, padding: 1), .same3x3, Window(7, stride: 2, padding: 3),
      Window(4, stride: 4), Window(3, padding: 2, dilation: 2),
      Window(rows: .init(1), columns: .init(3, paddingAfter: 2)),
    ], [3, 40])
  func `convolutions match the definition`(window: Window, channels: Int) {
    let shape = ConvolutionShape(
      batch: 2, height: 9, width: 13, inputChannels: channels, outputChannels: 24, window: window)
    let naive = NaiveConvolution(shape, seed: 1)
    let found = Int16Product.convolution(Buffer(naive.input), weights: Buffer(naive.weights), bias: nil, shape: shape)
    #expect(relativeError(found.array, (0..<shape.outputCount).map(naive.output)) < 3e-4)
  }
}
