/// Elements of a buffer at constant distances along several axes, such as transposes, slices and repetitions.
package struct StridedView: Hashable, Sendable {
  package let offset: Int
  package let sizes: [Int]

  /// The distance between neighbours along each axis, at least 0. A stride of 0 repeats elements.
  package let strides: [Int]

  package init(offset: Int = 0, sizes: [Int], strides: [Int]) {
    precondition(
      sizes.count == strides.count && (sizes + strides).allSatisfy { $0 >= 0 } && offset >= 0,
      "a view needs a size and a stride for each axis")
    self.offset = offset
    self.sizes = sizes
    self.strides = strides
  }

  /// Creates a view of a whole buffer with the given shape.
  package init(contiguous sizes: [Int]) {
    self.init(sizes: sizes, strides: Shape(sizes).strides)
  }

  package func transposed(_ axes: [Int]) -> StridedView {
    StridedView(offset: offset, sizes: axes.map { sizes[$0] }, strides: axes.map { strides[$0] })
  }

  package func sliced(axis: Int, from start: Int, count: Int, step: Int = 1) -> StridedView {
    var sizes = sizes
    var strides = strides
    sizes[axis] = count
    strides[axis] *= step
    return StridedView(offset: offset + start * self.strides[axis], sizes: sizes, strides: strides)
  }

  /// Returns a view that repeats the axes that are missing or have size 1, by NumPy's broadcasting rules; `nil` if the
  /// sizes are incompatible.
  package func expanded(to target: [Int]) -> StridedView? {
    let missing = target.count - sizes.count
    guard missing >= 0 else { return nil }
    var strides = [Int](repeating: 0, count: target.count)
    for (axis, size) in sizes.enumerated() where size != 1 {
      guard size == target[missing + axis] else { return nil }
      strides[missing + axis] = self.strides[axis]
    }
    return StridedView(offset: offset, sizes: target, strides: strides)
  }

  /// Returns the view that selects in one step what this view selects from the elements of `other`; `nil` if an axis of
  /// this view crosses the end of an axis of the other one.
  package func composed(with other: StridedView) -> StridedView? {
    let (otherSizes, otherStrides) = other.simplified
    let distances = Shape(otherSizes).strides
    guard other.count > 0 else { return nil }
    var lastIndices = zip(distances, otherSizes).map { offset / $0 % $1 }
    let start = zip(lastIndices, otherStrides).reduce(other.offset) { $0 + $1.0 * $1.1 }
    var composed = [Int](repeating: 0, count: sizes.count)
    for axis in sizes.indices where sizes[axis] > 1 && strides[axis] > 0 {
      guard let along = distances.firstIndex(where: { $0 <= strides[axis] }) else { return nil }
      let (step, remainder) = strides[axis].quotientAndRemainder(dividingBy: distances[along])
      lastIndices[along] += (sizes[axis] - 1) * step
      guard remainder == 0, lastIndices[along] < otherSizes[along] else { return nil }
      composed[axis] = step * otherStrides[along]
    }
    return StridedView(offset: start, sizes: sizes, strides: composed)
  }

  package var count: Int { sizes.reduce(1, *) }

  /// The minimum number of elements of a buffer that contains the view.
  package var requiredCount: Int {
    guard count != 0 else { return 0 }
    var lastIndex = offset
    for (size, stride) in zip(sizes, strides) {
      lastIndex += (size - 1) * stride
    }
    return lastIndex + 1
  }

  /// The sizes and strides of an equivalent view with as few axes as possible, but at least two.
  private var simplified: (sizes: [Int], strides: [Int]) {
    var axes: [(size: Int, stride: Int)] = []
    for (size, stride) in zip(sizes, strides) where size != 1 {
      if let last = axes.last, last.stride == size * stride {
        axes[axes.count - 1] = (last.size * size, stride)
      } else {
        axes.append((size, stride))
      }
    }
    while axes.count < 2 {
      axes.insert((1, 0), at: 0)
    }
    return (axes.map(\.size), axes.map(\.stride))
  }

  /// The view that restores the buffer's order; `nil` unless this view contains each of `count` elements once.
  package var inverse: StridedView? {
    // These are the strides of the view's elements after `read` has made them contiguous.
    let viewStrides = Shape(sizes).strides
    let axes = sizes.indices.filter { sizes[$0] != 1 }.sorted { strides[$0] > strides[$1] }
    var expected = count
    for axis in axes {
      expected /= max(1, sizes[axis])
      guard strides[axis] == expected else { return nil }
    }
    guard offset == 0 else { return nil }
    return StridedView(sizes: axes.map { sizes[$0] }, strides: axes.map { viewStrides[$0] })
  }
}

extension Indexing {
  package static func read(_ x: Buffer, _ view: StridedView) -> Buffer {
    precondition(view.requiredCount <= x.count, "the view exceeds the buffer")
    if let device = x.device { return device.elements(of: view, in: x) }
    let result = Buffer(uninitialized: view.count)
    view.visitPlanes { plane in
      let rows = plane.rows
      let columns = plane.columns
      let rowStride = plane.rowStride
      let columnStride = plane.columnStride
      let to = result.pointer + plane.position
      let from = x.pointer + plane.index
      if columnStride == 1 {
        for row in 0..<rows {
          (to + row * columns).update(from: from + row * rowStride, count: columns)
        }
      } else if columnStride == 0 {
        for row in 0..<rows {
          (to + row * columns).update(repeating: from[row * rowStride], count: columns)
        }
      } else if rowStride == 1, rows.isMultiple(of: 8), columns.isMultiple(of: 8) {
        transpose(from, rowStride: columnStride, into: to, rowStride: columns, rows: columns, columns: rows)
      } else {
        for row in 0..<rows {
          for column in 0..<columns {
            to[row * columns + column] = from[row * rowStride + column * columnStride]
          }
        }
      }
    }
    return result
  }

  /// Adds the values to the elements of x that the view selects, reusing the memory of x if it is not shared. This is
  /// the adjoint of `read`.
  package static func add(_ values: Buffer, to x: consuming Buffer, _ view: StridedView) -> Buffer {
    precondition(view.requiredCount <= x.count && values.count == view.count, "the view does not fit its operands")
    if let device = commonDevice(x, values) { return device.add(values, to: x, view) }
    let result = isKnownUniquelyReferenced(&x) ? Buffer.reusing(&x) : Buffer(copying: x)
    // A single thread does the work, since the view may select the same element several times.
    view.visitPlanes(isParallel: false) { plane in
      let vectorized = plane.columnStride == 1 ? plane.columns / 8 * 8 : 0
      for row in 0..<plane.rows {
        let from = values.pointer + plane.position + row * plane.columns
        let to = result.pointer + plane.index + row * plane.rowStride
        guard plane.columnStride > 0 else {
          to[0] = (0..<plane.columns).reduce(to[0]) { $0 + from[$1] }
          continue
        }
        for column in stride(from: 0, to: vectorized, by: 8) {
          (Lanes(at: to + column) + Lanes(at: from + column)).store(to: to + column)
        }
        for column in vectorized..<plane.columns {
          to[column * plane.columnStride] += from[column]
        }
      }
    }
    return result
  }

  /// Adds up the elements that a view of a buffer of shape `target` repeats, in memory order: the adjoint of `read`.
  /// - Parameter x: one value for each element of the view.
  package static func sum(_ x: Buffer, _ view: StridedView, to target: Shape) -> Buffer {
    if let device = x.device { return device.sum(x, from: Shape(view.sizes), to: target) }
    return add(x, to: Buffer(repeating: 0, count: target.count), view)
  }
}

/// The elements of a view along its last two axes.
private struct Plane {
  /// The position of the plane's first element in the view.
  var position = 0

  /// The index of the plane's first element in the buffer.
  var index: Int

  let rows: Int
  let columns: Int
  let rowStride: Int
  let columnStride: Int
}

extension StridedView {
  @inline(__always) fileprivate func visitPlanes(isParallel: Bool = true, _ body: (Plane) -> Void) {
    guard count > 0 else { return }
    let (sizes, strides) = simplified
    let outerCount = sizes.count - 2
    let first = Plane(
      index: offset, rows: sizes[outerCount], columns: sizes[outerCount + 1], rowStride: strides[outerCount],
      columnStride: strides[outerCount + 1])
    let planeSize = first.rows * first.columns
    let planeCount = count / planeSize
    Threads.parallelFor(planeCount, grainSize: isParallel ? max(1, (1 << 15) / planeSize) : planeCount) { planes in
      var plane = first
      plane.position = planes.lowerBound * planeSize
      // The plane has an index along each outer axis. The indices are counted up like an odometer.
      var indices = [Int](repeating: 0, count: outerCount)
      var remainder = planes.lowerBound
      for axis in (0..<outerCount).reversed() {
        (remainder, indices[axis]) = remainder.quotientAndRemainder(dividingBy: sizes[axis])
        plane.index += indices[axis] * strides[axis]
      }
      for _ in planes {
        body(plane)
        plane.position += planeSize
        for axis in (0..<outerCount).reversed() {
          indices[axis] += 1
          plane.index += strides[axis]
          if indices[axis] < sizes[axis] { break }
          plane.index -= indices[axis] * strides[axis]
          indices[axis] = 0
        }
      }
    }
  }
}
