import Foundation
import Kernels
import Randomness
import TestKit
import Testing

/// A buffer on the default device.
private func buffer(_ values: [Float]) -> Buffer {
  Buffer(values).onDefaultDevice
}

@Suite(.onAllDevices) struct StridedViewTests {
  /// Views of a buffer of 240 elements: the whole buffer, transposes with and without multiples of eight, slices, and
  /// repetitions.
  static let views = [
    StridedView(sizes: [240], strides: [1]), StridedView(sizes: [], strides: []),
    StridedView(sizes: [10, 24], strides: [24, 1]), StridedView(sizes: [24, 10], strides: [1, 24]),
    StridedView(sizes: [8, 24], strides: [1, 8]), StridedView(offset: 3, sizes: [16, 8], strides: [1, 24]),
    StridedView(sizes: [5, 4, 3, 4], strides: [4, 60, 20, 1]), StridedView(sizes: [3, 4, 20], strides: [1, 60, 3]),
    StridedView(offset: 7, sizes: [2, 1, 3, 9], strides: [100, 0, 30, 2]),
    StridedView(offset: 1, sizes: [3, 17, 2], strides: [0, 1, 60]), StridedView(sizes: [4, 0], strides: [1, 1]),
  ]

  @Test func `composed view selects what two views select in turn`() {
    var random = RandomGenerator(seed: 1)
    var composedCount = 0
    for _ in 0..<3000 {
      let inner = Self.views[random.uniform(below: Self.views.count - 1)]
      let sizes = (0..<1 + random.uniform(below: 3)).map { _ in 1 + random.uniform(below: 5) }
      let choices = Shape(inner.sizes).strides + [0, 1, 2, 3]
      let outer = StridedView(
        offset: random.uniform(below: inner.count), sizes: sizes,
        strides: sizes.map { _ in choices[random.uniform(below: choices.count)] })
      guard outer.requiredCount <= inner.count, let composed = outer.composed(with: inner) else { continue }
      let selected = indices(inner)
      #expect(indices(composed) == indices(outer).map { selected[$0] }, "\(outer) of \(inner)")
      composedCount += 1
    }
    #expect(composedCount > 500)
  }

  /// The index of each element, by the definition.
  private func indices(_ view: StridedView) -> [Int] {
    (0..<view.count).map { position in
      let strides = Shape(view.sizes).strides
      return view.offset
        + view.sizes.indices.reduce(0) { $0 + position / strides[$1] % view.sizes[$1] * view.strides[$1] }
    }
  }

  @Test(arguments: views) func `elements of a view are read and added at their indices`(view: StridedView) {
    let x = (0..<240).map { Float($0) }
    let indices = indices(view)
    #expect(Indexing.read(buffer(x), view).array == indices.map { x[$0] })
    #expect(view.requiredCount == (indices.max() ?? -1) + 1)
    let addends = indices.indices.map { Float($0 % 13 - 6) }
    var sums = x
    for (index, addend) in zip(indices, addends) {
      sums[index] += addend
    }
    let shared = buffer(x)
    #expect(Indexing.add(buffer(addends), to: shared, view).array == sums)
    // Memory that is still used elsewhere is not overwritten.
    #expect(shared.array == x)
    #expect(Indexing.add(buffer(addends), to: buffer(x), view).array == sums)
  }

  @Test(arguments: views) func `inverse of a permutation restores the order`(view: StridedView) {
    let isPermutation = Set(indices(view)) == Set(0..<view.count) && view.count > 0
    #expect((view.inverse != nil) == isPermutation)
    guard let inverse = view.inverse else { return }
    let x = buffer((0..<view.count).map { Float($0) })
    #expect(Indexing.read(Indexing.read(x, view), inverse).array == x.array)
  }
}

@Suite(.onAllDevices) struct RowsTests {
  private func sample(_ count: Int, scale: Double = 3) -> [Float] {
    var random = RandomGenerator(seed: 5)
    return (0..<count).map { _ in Float(random.uniform(in: -scale...scale)) }
  }

  @Test(arguments: [1, 2, 7, 8, 9, 33]) func `softmax and standardization match their definitions`(length: Int) {
    let x = sample(3 * length)
    let softmax = Rows.softmax(buffer(x), rowLength: length).array
    let standardized = Rows.standardize(buffer(x), rowLength: length, epsilon: 0.25).array
    for row in 0..<3 {
      let values = x[row * length..<(row + 1) * length].map { Double($0) }
      let total = values.reduce(0) { $0 + exp($1) }
      let mean = values.reduce(0, +) / Double(length)
      let variance = values.reduce(0) { $0 + ($1 - mean) * ($1 - mean) } / Double(length)
      for (column, value) in values.enumerated() {
        #expect(abs(Double(softmax[row * length + column]) - exp(value) / total) < 1e-6)
        let expected = (value - mean) / (variance + 0.25).squareRoot()
        #expect(abs(Double(standardized[row * length + column]) - expected) < 2e-6)
      }
    }
  }

  @Test func `softmax neither overflows nor hides NaN`() {
    let result = Rows.softmax(buffer([1000, 0, 1000, .nan, 1, 2]), rowLength: 3).array
    #expect(abs(result[0] - 0.5) < 1e-6 && result[1] < 1e-37 && abs(result[2] - 0.5) < 1e-6)
    #expect(result[3...].filter(\.isNaN).count == 3)
  }

  @Test func `GELU and its derivatives match their definitions`() {
    let x = sample(35, scale: 9)

    func density(_ x: Double) -> Double {
      exp(-x * x / 2) / (2 * Double.pi).squareRoot()
    }

    func cumulative(_ x: Double) -> Double {
      erfc(-x / 2.0.squareRoot()) / 2
    }

    let definitions: [(Double) -> Double] = [
      { $0 * cumulative($0) }, { cumulative($0) + $0 * density($0) }, { (2 - $0 * $0) * density($0) },
      { ($0 * $0 * $0 - 4 * $0) * density($0) },
    ]
    for (derivative, definition) in definitions.enumerated() {
      let values = ElementWise.gelu(buffer(x), derivative: derivative).array
      let products = ElementWise.gelu(buffer(x), derivative: derivative, times: buffer(x)).array
      for (index, x) in x.enumerated() {
        let expected = definition(Double(x))
        #expect(abs(Double(values[index]) - expected) < 1e-6)
        #expect(abs(Double(products[index]) - expected * Double(x)) < 1e-5)
      }
    }
  }
}
