import Microkernels

/// A row or column of a tile, with one register of channels per element.
typealias Line<let count: Int> = InlineArray<count, Lanes>

/// A `Line` of any length.
protocol TileLine {
  static var length: Int { get }

  init(loading load: (_ index: Int) -> Lanes)

  func visit(_ body: (_ index: Int, Lanes) -> Void)
}

extension InlineArray: TileLine where Element == Lanes {
  @inline(__always) static var length: Int { count }

  @inline(__always) init(loading load: (_ index: Int) -> Lanes) {
    self.init(repeating: .zero)
    for index in 0..<count {
      self[index] = load(index)
    }
  }

  @inline(__always) func visit(_ body: (_ index: Int, Lanes) -> Void) {
    for index in 0..<count {
      body(index, self[index])
    }
  }
}

/// A one-dimensional transform of Winograd's F(m, 3): one of the matrices B', A' and G of Lavin and Gray (2016), or its
/// adjoint. The convolution of inputs d with weights g is A'[(G g) * (B' d)], where * multiplies element by element.
///
/// It is a type and not a closure, so that the loops around it are compiled for each transform.
protocol Transform1D {
  associatedtype From: TileLine
  associatedtype To: TileLine

  static func apply(_ line: From) -> To
}

/// Transforms the columns and then the rows of a tile, for one register of channels.
/// - Parameters:
///   - scratch: memory for 64 registers, which holds the tile between the two passes.
///   - prepareColumn: computes what `load` needs for all elements of a column.
@inline(__always) func transform2D<T: Transform1D, Column>(
  _: T.Type, scratch: UnsafeMutablePointer<Float>, prepareColumn: (_ column: Int) -> Column,
  load: (_ column: Column, _ row: Int) -> Lanes, store: (_ row: Int, _ column: Int, Lanes) -> Void
) {
  for column in 0..<T.From.length {
    let prepared = prepareColumn(column)
    T.apply(T.From { row in load(prepared, row) }).visit { row, element in
      element.store(to: scratch + (row * T.From.length + column) * Lanes.scalarCount)
    }
  }
  for row in 0..<T.To.length {
    let line = T.From { column in Lanes(at: scratch + (row * T.From.length + column) * Lanes.scalarCount) }
    T.apply(line).visit { column, element in store(row, column, element) }
  }
}

/// Applies a transform along both axes, without a step that prepares the columns.
@inline(__always) func transform2D<T: Transform1D>(
  _: T.Type, scratch: UnsafeMutablePointer<Float>, load: (_ row: Int, _ column: Int) -> Lanes,
  store: (_ row: Int, _ column: Int, Lanes) -> Void
) {
  transform2D(T.self, scratch: scratch, prepareColumn: { $0 }, load: { load($1, $0) }, store: store)
}

/// Calls `body` with temporary memory for 64 registers of up to 16 floats.
@inline(__always) func withScratch(_ body: (UnsafeMutablePointer<Float>) -> Void) {
  withUnsafeTemporaryAllocation(byteCount: 64 * panelWidth * MemoryLayout<Float>.stride, alignment: 64) { memory in
    // The allocation is never empty, so it has a base address.
    body(memory.bindMemory(to: Float.self).baseAddress!)
  }
}

/// Winograd's F(4, 3) with the interpolation points 0, 1, -1, 2, -2 and infinity (Lavin and Gray, 2016). Opposite
/// points share two terms: `even` and `odd` for 1 and -1, `evenFar` and `oddFar` for 2 and -2.
enum F4x3Transforms {
  /// The input transform, B' d.
  enum Input: Transform1D {
    @inline(__always) static func apply(_ d: Line<6>) -> Line<6> {
      let even = d[4].addingProduct(-4, d[2])
      let odd = d[3].addingProduct(-4, d[1])
      let evenFar = d[4] - d[2]
      let oddFar = d[3] - d[1]
      return [
        d[4].addingProduct(4, d[0]).addingProduct(-5, d[2]), even + odd, even - odd, evenFar.addingProduct(2, oddFar),
        evenFar.addingProduct(-2, oddFar), d[5].addingProduct(4, d[1]).addingProduct(-5, d[3]),
      ]
    }
  }

  /// The output transform, A' m.
  enum Output: Transform1D {
    @inline(__always) static func apply(_ m: Line<6>) -> Line<4> {
      let sum12 = m[1] + m[2]
      let difference12 = m[1] - m[2]
      let sum34 = m[3] + m[4]
      let difference34 = m[3] - m[4]
      return [
        m[0] + sum12 + sum34, difference12.addingProduct(2, difference34), sum12.addingProduct(4, sum34),
        (difference12 + m[5]).addingProduct(8, difference34),
      ]
    }
  }

  /// The transform of the cotangent, A y, which is the adjoint of `Output`.
  enum OutputAdjoint: Transform1D {
    @inline(__always) static func apply(_ y: Line<4>) -> Line<6> {
      let even = y[0] + y[2]
      let odd = y[1] + y[3]
      let evenFar = y[0].addingProduct(4, y[2])
      let oddFar = y[1].addingProduct(4, y[3])
      return [y[0], even + odd, even - odd, evenFar.addingProduct(2, oddFar), evenFar.addingProduct(-2, oddFar), y[3]]
    }
  }

  /// The weight transform, G g.
  enum Weights: Transform1D {
    @inline(__always) static func apply(_ g: Line<3>) -> Line<6> {
      let even = (g[0] + g[2]) * (1 / 6 as Float)
      let odd = g[1] * (1 / 6 as Float)
      let evenFar = g[0] * (1 / 24 as Float) + g[2] * (1 / 6 as Float)
      let oddFar = g[1] * (1 / 12 as Float)
      return [g[0] * 0.25, -even - odd, odd - even, evenFar + oddFar, evenFar - oddFar, g[2]]
    }
  }

  /// The transform to the gradient with respect to the weights, G' u, which is the adjoint of `Weights`.
  enum WeightsAdjoint: Transform1D {
    @inline(__always) static func apply(_ u: Line<6>) -> Line<3> {
      let sum12 = u[1] + u[2]
      let sum34 = u[3] + u[4]
      return [
        0.25 * u[0] - sum12 * (1 / 6 as Float) + sum34 * (1 / 24 as Float),
        (u[2] - u[1]) * (1 / 6 as Float) + (u[3] - u[4]) * (1 / 12 as Float), (sum34 - sum12) * (1 / 6 as Float) + u[5],
      ]
    }
  }
}

/// Winograd's F(6, 3) with the interpolation points 0, 1, -1, 2, -2, 1/2, -1/2 (`evenNear`, `oddNear`) and infinity.
///
/// Points together with their reciprocals keep rounding errors small (Barabasz and others, 2020, "Error Analysis and
/// Improving the Accuracy of Winograd Convolution for Deep Neural Networks").
enum F6x3Transforms {
  /// The input transform, B' d.
  enum Input: Transform1D {
    @inline(__always) static func apply(_ d: Line<8>) -> Line<8> {
      let even = (d[2] + d[6]).addingProduct(-4.25, d[4])
      let odd = (d[1] + d[5]).addingProduct(-4.25, d[3])
      let evenFar = d[6].addingProduct(0.25, d[2]).addingProduct(-1.25, d[4])
      let oddFar = d[1].addingProduct(-5, d[3]).addingProduct(4, d[5])
      let evenNear = d[6].addingProduct(4, d[2]).addingProduct(-5, d[4])
      let oddNear = d[5].addingProduct(4, d[1]).addingProduct(-5, d[3])
      return [
        (d[0] - d[6]).addingProduct(5.25, d[4] - d[2]), even + odd, even - odd, evenFar.addingProduct(0.5, oddFar),
        evenFar.addingProduct(-0.5, oddFar), evenNear.addingProduct(0.5, oddNear),
        evenNear.addingProduct(-0.5, oddNear), (d[7] - d[1]).addingProduct(5.25, d[3] - d[5]),
      ]
    }
  }

  /// The output transform, A' m.
  enum Output: Transform1D {
    @inline(__always) static func apply(_ m: Line<8>) -> Line<6> {
      let sum12 = m[1] + m[2]
      let difference12 = m[1] - m[2]
      let sum34 = m[3] + m[4]
      let difference34 = m[3] - m[4]
      let sum56 = m[5] + m[6]
      let difference56 = m[5] - m[6]
      return [
        (m[0] + sum12) + (sum34 + sum56), difference12.addingProduct(2, difference34).addingProduct(0.5, difference56),
        sum12.addingProduct(4, sum34).addingProduct(0.25, sum56),
        difference12.addingProduct(8, difference34).addingProduct(0.125, difference56),
        sum12.addingProduct(16, sum34).addingProduct(0.0625, sum56),
        (difference12 + m[7]).addingProduct(32, difference34).addingProduct(0.03125, difference56),
      ]
    }
  }

  /// The transform of the cotangent, A y, which is the adjoint of `Output`.
  enum OutputAdjoint: Transform1D {
    @inline(__always) static func apply(_ y: Line<6>) -> Line<8> {
      let even = y[0] + y[2] + y[4]
      let odd = y[1] + y[3] + y[5]
      let evenFar = y[0].addingProduct(4, y[2]).addingProduct(16, y[4])
      let oddFar = y[1].addingProduct(4, y[3]).addingProduct(16, y[5])
      let evenNear = y[0].addingProduct(0.25, y[2]).addingProduct(0.0625, y[4])
      let oddNear = y[1].addingProduct(0.25, y[3]).addingProduct(0.0625, y[5])
      return [
        y[0], even + odd, even - odd, evenFar.addingProduct(2, oddFar), evenFar.addingProduct(-2, oddFar),
        evenNear.addingProduct(0.5, oddNear), evenNear.addingProduct(-0.5, oddNear), y[5],
      ]
    }
  }

  /// The weight transform, G g.
  enum Weights: Transform1D {
    @inline(__always) static func apply(_ g: Line<3>) -> Line<8> {
      let even = (g[0] + g[2]) * (2 / 9 as Float)
      let odd = g[1] * (2 / 9 as Float)
      let evenFar = (g[0] * (1 / 90 as Float)).addingProduct(2 / 45, g[2])
      let oddFar = g[1] * (1 / 45 as Float)
      let evenNear = (g[0] * (32 / 45 as Float)).addingProduct(8 / 45, g[2])
      let oddNear = g[1] * (16 / 45 as Float)
      return [
        g[0], -even - odd, odd - even, evenFar + oddFar, evenFar - oddFar, evenNear + oddNear, evenNear - oddNear, g[2],
      ]
    }
  }

  /// The transform to the gradient with respect to the weights, G' u, which is the adjoint of `Weights`.
  enum WeightsAdjoint: Transform1D {
    @inline(__always) static func apply(_ u: Line<8>) -> Line<3> {
      let sum12 = u[1] + u[2]
      let difference12 = u[1] - u[2]
      let sum34 = u[3] + u[4]
      let difference34 = u[3] - u[4]
      let sum56 = u[5] + u[6]
      let difference56 = u[5] - u[6]
      return [
        u[0].addingProduct(-2 / 9, sum12).addingProduct(1 / 90, sum34).addingProduct(32 / 45, sum56),
        (difference34 * (1 / 45 as Float)).addingProduct(-2 / 9, difference12).addingProduct(16 / 45, difference56),
        u[7].addingProduct(-2 / 9, sum12).addingProduct(2 / 45, sum34).addingProduct(8 / 45, sum56),
      ]
    }
  }
}
