/// Operations that select or rearrange elements, and the adjoint of `gather`.
package enum Indexing {
  /// Returns the elements at the indices: result[i] = x[indices[i]].
  package static func gather(_ x: Buffer, indices: ElementIndices) -> Buffer {
    switch indices {
    case .deviceMemory(let indices, let axis, let count):
      return indices.device.gather(x, at: indices, in: axis, count: count)
    case .mainMemory(let indices):
      let result = Buffer(uninitialized: indices.count)
      for (position, index) in indices.enumerated() {
        precondition(index >= 0 && index < x.count, "gather index out of range")
        result.pointer[position] = x.pointer[index]
      }
      return result
    }
  }

  /// Adds the elements into a buffer of `count` zeros: result[indices[i]] += x[i].
  package static func scatterAdd(_ x: Buffer, indices: ElementIndices, count: Int) -> Buffer {
    switch indices {
    case .deviceMemory(let indices, let axis, _): return indices.device.scatterAdd(x, at: indices, in: axis)
    case .mainMemory(let indices):
      precondition(x.count == indices.count, "scatter needs an index for every element")
      let result = Buffer(repeating: 0, count: count)
      for (position, index) in indices.enumerated() {
        precondition(index >= 0 && index < count, "scatter index out of range")
        result.pointer[index] += x.pointer[position]
      }
      return result
    }
  }

  /// Returns the index of the first maximum of each row, counted from the start of the buffer.
  package static func maxima(_ x: Buffer, rowLength: Int) -> ElementIndices {
    precondition(rowLength > 0 && x.count.isMultiple(of: rowLength), "rows must be whole and not empty")
    if let device = x.device {
      let rows = x.count / rowLength
      return .deviceMemory(
        device.argmax(x, rowLength: rowLength), in: IndexedAxis(outer: rows, size: rowLength), count: rows)
    }
    let indices = stride(from: 0, to: x.count, by: rowLength).map { start -> Int in
      var best = start
      for index in start..<start + rowLength where x.pointer[index] > x.pointer[best] {
        best = index
      }
      return best
    }
    return .mainMemory(indices)
  }

  /// Joins matrices side by side: each row of the result consists of the corresponding rows of all buffers.
  /// - Parameter rowLengths: the length of a row in each buffer.
  package static func concatenate(_ buffers: [Buffer], rowLengths: [Int]) -> Buffer {
    if let device = buffers.device {
      return device.concatenate(buffers, rowLengths: rowLengths)
    }
    let resultLength = rowLengths.reduce(0, +)
    let result = Buffer(uninitialized: buffers.reduce(0) { $0 + $1.count })
    var start = 0
    for (buffer, length) in zip(buffers, rowLengths) {
      for row in 0..<result.count / resultLength {
        (result.pointer + row * resultLength + start).update(from: buffer.pointer + row * length, count: length)
      }
      start += length
    }
    return result
  }
}
