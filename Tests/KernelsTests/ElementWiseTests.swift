import Foundation
import Kernels
import Randomness
import Testing

/// Tests all lengths up to a few vectors, with and without remaining elements.
@Suite struct ElementWiseTests {
  private func sample(_ count: Int, seed: UInt64) -> [Float] {
    var random = RandomGenerator(seed: seed)
    return (0..<count).map { _ in Float(random.uniform(in: -2...2)) }
  }

  @Test(arguments: 0..<35) func `element-wise operations equal scalar ones`(count: Int) {
    let a = sample(count, seed: 1)
    let b = sample(count, seed: 2)
    let (x, y) = (Buffer(a), Buffer(b))
    #expect(ElementWise.add(x, y).array == zip(a, b).map { $0 + $1 })
    #expect(ElementWise.subtract(x, y).array == zip(a, b).map { $0 - $1 })
    #expect(ElementWise.multiply(x, y).array == zip(a, b).map { $0 * $1 })
    #expect(ElementWise.divide(x, y).array == zip(a, b).map { $0 / $1 })
    #expect(ElementWise.relu(x).array == a.map { max($0, 0) })
    #expect(ElementWise.select(x, wherePositive: y).array == zip(a, b).map { $1 > 0 ? $0 : 0 })
    #expect(ElementWise.mapScalars(x, as: .exponential, exp).array == a.map { exp($0) })
    let affine = ElementWise.affine(x, scale: 3, offset: -0.5).array
    #expect(zip(affine, a).allSatisfy { abs($0 - (3 * $1 - 0.5)) < 1e-6 } && affine.count == count)
  }

  @Test(arguments: [1, 3, 8, 16, 21]) func `each bias is added to its channel`(channels: Int) {
    let values = sample(5 * channels, seed: 3)
    let bias = sample(channels, seed: 4)
    let expected = values.enumerated().map { $0.element + bias[$0.offset % channels] }
    #expect(ElementWise.addBias(Buffer(values), Buffer(bias)).array == expected)
  }

  @Test(arguments: [0, 8]) func `ReLU of NaN is NaN`(index: Int) {
    var values = [Float](repeating: -1, count: 9)
    values[index] = .nan
    let result = ElementWise.relu(Buffer(values)).array
    #expect(result[index].isNaN)
    #expect(result.filter { $0 == 0 }.count == 8)
  }

  @Test(arguments: [0, 8]) func `select gives 0 if the gate is zero, negative or NaN`(index: Int) {
    for gate in [Float(0), -0.0, .nan, -1] {
      var gates = [Float](repeating: 1, count: 9)
      gates[index] = gate
      let result = ElementWise.select(Buffer(repeating: 7, count: 9), wherePositive: Buffer(gates)).array
      #expect(result[index] == 0)
      #expect(result.filter { $0 == 7 }.count == 8)
    }
  }

  @Test func `gather, scatterAdd and argmax follow the indices`() {
    let x = Buffer([10, 20, 30])
    #expect(Indexing.gather(x, indices: .mainMemory([2, 0, 2, 1])).array == [30, 10, 30, 20])
    #expect(Indexing.gather(x, indices: .mainMemory([])).array.isEmpty)
    #expect(Indexing.scatterAdd(Buffer([1, 2, 4]), indices: .mainMemory([3, 0, 3]), count: 4).array == [2, 0, 0, 5])
    #expect(Indexing.maxima(Buffer([1, 3, 3, -2, -1, -1]), rowLength: 3).values == [1, 4])
  }
}

@Suite struct BroadcastingTests {
  private static let pairs: [(small: Shape, large: Shape)] = [
    ([], []), ([], [5]), ([1], [1]), ([1], [9]), ([9], [9]), ([1], [3, 1]), ([3, 1], [3, 17]), ([17], [3, 17]),
    ([1, 17], [3, 17]), ([1, 1], [3, 17]), ([], [2, 3, 4]), ([4], [2, 3, 4]), ([3, 1], [2, 3, 4]),
    ([2, 1, 4], [2, 3, 4]), ([2, 1, 1], [2, 3, 4]), ([1, 3, 1], [2, 3, 4]), ([1, 1, 19], [2, 3, 19]),
    ([2, 1, 1, 8], [2, 5, 3, 8]), ([2, 5, 3, 1], [2, 5, 3, 8]), ([1, 5, 1, 8], [2, 5, 3, 8]),
    ([5, 1, 1], [2, 5, 3, 8]),
    ([2, 1], [2, 0]), ([1], [0]),
  ]

  /// The index in `small` of the element that is repeated at each element of `large`.
  private func sources(_ small: Shape, _ large: Shape) -> [Int] {
    (0..<large.count).map { position in
      var remainder = position
      var source = 0
      for axis in 0..<large.rank {
        let coordinate = remainder / large.strides[axis]
        remainder %= large.strides[axis]
        let smallAxis = axis - (large.rank - small.rank)
        if smallAxis >= 0, small[smallAxis] != 1 { source += coordinate * small.strides[smallAxis] }
      }
      return source
    }
  }

  @Test(arguments: pairs) func `broadcasting and summing follow NumPy's rules`(small: Shape, large: Shape) throws {
    #expect(Shape.broadcast(small, large) == large)
    #expect(Shape.broadcast(large, small) == large)
    let sources = sources(small, large)
    let values = (0..<small.count).map { Float($0 + 1) }
    let view = try #require(StridedView(contiguous: small.sizes).expanded(to: large.sizes))
    #expect(Indexing.read(Buffer(values), view).array == sources.map { values[$0] })
    // Small integers, so that the order of the sums does not matter.
    let addends = (0..<large.count).map { Float($0 % 13 - 6) }
    var sums = [Float](repeating: 0, count: small.count)
    for (source, addend) in zip(sources, addends) {
      sums[source] += addend
    }
    #expect(Indexing.sum(Buffer(addends), view, to: small).array == sums)
  }

  @Test func `incompatible shapes have no common shape`() {
    #expect(Shape.broadcast([3], [4]) == nil)
    #expect(Shape.broadcast([2, 3], [3, 2]) == nil)
    #expect(StridedView(contiguous: [3]).expanded(to: [4]) == nil)
    #expect(Shape.broadcast([3, 1], [1, 4]) == [3, 4])
    #expect(Shape.broadcast([5, 1, 4], [3, 1]) == [5, 3, 4])
  }

  @Test func `shapes have row-major strides`() {
    let shape: Shape = [2, 3, 4]
    #expect(shape.count == 24 && shape.rank == 3 && shape.strides == [12, 4, 1])
    #expect(Shape.scalar.count == 1 && Shape.scalar.strides == [])
    #expect(shape.withSizeOne(at: [0, 2]) == [1, 3, 1])
    #expect(shape.description == "[2, 3, 4]")
  }
}
