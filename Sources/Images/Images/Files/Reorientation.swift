/// One of the eight ways to rotate and mirror the slices of a volume within their plane, without interpolation.
package struct Reorientation: Sendable, Equatable {
  /// Whether rows become columns. The flips follow this.
  package var swapsAxes = false

  var flipsColumns = false
  var flipsRows = false

  /// Whether the slices are in the opposite order. They are not reordered, since users refer to them by their numbers.
  package var hasReversedSlices = false

  package static let identity = Reorientation()

  /// The eight reorientations, beginning with the identity.
  package static let all = (0..<8).map {
    Reorientation(swapsAxes: $0 & 4 != 0, flipsColumns: $0 & 1 != 0, flipsRows: $0 & 2 != 0)
  }

  package var movesPixels: Bool { swapsAxes || flipsColumns || flipsRows }

  /// The reorientation that undoes this one.
  package var inverse: Reorientation {
    guard swapsAxes else { return self }
    var inverse = self
    inverse.flipsColumns = flipsRows
    inverse.flipsRows = flipsColumns
    return inverse
  }

  /// - Parameter values: a slice, rows x columns x channels.
  /// - Returns: the reoriented slice, which is columns x rows x channels if the axes are swapped.
  package func apply(to values: [Float], rows: Int, columns: Int) -> [Float] {
    reoriented(values, rows: rows, columns: columns)
  }

  /// Reorients a mask. Other modules could not specialize a generic function.
  package func apply(to values: [UInt8], rows: Int, columns: Int) -> [UInt8] {
    reoriented(values, rows: rows, columns: columns)
  }

  private func reoriented<Value>(_ values: [Value], rows: Int, columns: Int) -> [Value] {
    guard movesPixels else { return values }
    let channels = values.count / (rows * columns)
    let (height, width) = swapsAxes ? (columns, rows) : (rows, columns)
    let (rowStep, columnStep) = swapsAxes ? (1, columns) : (columns, 1)
    // The loops initialize each element once. Appending would take several times as long.
    return [Value](unsafeUninitializedCapacity: values.count) { result, count in
      for row in 0..<height {
        let start = (flipsRows ? height - 1 - row : row) * rowStep
        for column in 0..<width {
          let pixel = start + (flipsColumns ? width - 1 - column : column) * columnStep
          for channel in 0..<channels {
            result.initializeElement(at: count, to: values[pixel * channels + channel])
            count += 1
          }
        }
      }
    }
  }
}
