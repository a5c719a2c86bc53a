/// The sizes of a tensor's axes, outermost first. Images are batch x height x width x channels, with contiguous
/// channels.
package struct Shape: Hashable, Sendable, CustomStringConvertible, ExpressibleByArrayLiteral {
  package let sizes: [Int]

  package init(_ sizes: [Int]) {
    precondition(sizes.allSatisfy { $0 >= 0 }, "a shape's sizes must not be negative: \(sizes)")
    self.sizes = sizes
  }

  package init(arrayLiteral elements: Int...) {
    self.init(elements)
  }

  package static let scalar = Shape([])

  package var count: Int { sizes.reduce(1, *) }

  package var rank: Int { sizes.count }

  package subscript(axis: Int) -> Int { sizes[axis] }

  package var description: String { "[" + sizes.map(String.init).joined(separator: ", ") + "]" }

  /// Between neighbours along each axis, in elements.
  package var strides: [Int] {
    var result = [Int](repeating: 1, count: rank)
    for axis in stride(from: rank - 2, through: 0, by: -1) {
      result[axis] = result[axis + 1] * sizes[axis + 1]
    }
    return result
  }

  /// As after a reduction with `keepdim=True` in PyTorch.
  package func withSizeOne(at axes: [Int]) -> Shape {
    Shape(sizes.enumerated().map { axes.contains($0.offset) ? 1 : $0.element })
  }

  /// By NumPy's broadcasting rules: missing axes and those of size 1 are repeated. `nil` for incompatible shapes.
  package static func broadcast(_ a: Shape, _ b: Shape) -> Shape? {
    let rank = max(a.rank, b.rank)
    var sizes: [Int] = []
    for axis in 0..<rank {
      let left = axis < rank - a.rank ? 1 : a[axis - (rank - a.rank)]
      let right = axis < rank - b.rank ? 1 : b[axis - (rank - b.rank)]
      guard left == right || left == 1 || right == 1 else { return nil }
      sizes.append(left == 1 ? right : left)
    }
    return Shape(sizes)
  }
}
