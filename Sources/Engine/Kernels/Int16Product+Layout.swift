import CProcessor
import Microkernels

extension Int16Product {
  /// Rounds the operands of a product to the words and scales of an `IntegerProduct`.
  ///
  /// Of each 16 numbers along the inner dimension, the first eight are the low halves of eight words, and the others
  /// their high halves. Zeros fill up the last 16, and the last panel.
  struct Layout {
    let inner: Int
    let columns: Int

    var words: Int { (inner + 15) / 16 * 8 }
    var runs: Int { IntegerProduct.runCount(words: words) }
    var panelCount: Int { (columns + panelWidth - 1) / panelWidth }

    private var panelSize: Int { IntegerProduct.panelSize(words: words) }

    private func numbers(of run: Int) -> Range<Int> {
      2 * run * IntegerProduct.runLength..<min(2 * (run + 1) * IntegerProduct.runLength, inner)
    }

    /// Writes the words of a run of a row, and returns their scale.
    @inline(__always)
    func round(_ run: Int, of row: UnsafePointer<Float>, into words: UnsafeMutablePointer<Float>) -> Float {
      let start = row + numbers(of: run).lowerBound
      let count = numbers(of: run).count
      let whole = count / 16 * 16
      let last =
        whole < count
        ? (Lanes(at: start + whole, count - whole), Lanes(at: start + whole + 8, count - whole - 8)) : (.zero, .zero)
      var low = Magnitude()
      var high = Magnitude()
      for index in stride(from: 0, to: whole, by: 16) {
        low.add(Lanes(at: start + index))
        high.add(Lanes(at: start + index + 8))
      }
      low.add(last.0)
      high.add(last.1)
      let scale = Magnitude(mergingLanesOf: low, high).scale
      let factor = 1 / scale
      for index in stride(from: 0, to: whole, by: 16) {
        Self.store(Lanes(at: start + index) * factor, Lanes(at: start + index + 8) * factor, to: words + index / 2)
      }
      if whole < count { Self.store(last.0 * factor, last.1 * factor, to: words + whole / 2) }
      return scale[0]
    }

    /// Returns the right operand for a matrix of inner x columns.
    func panels(of matrix: UnsafePointer<Float>) -> Buffer {
      let result = Buffer(uninitialized: panelCount * panelSize)
      for run in 0..<runs {
        let rows = numbers(of: run)
        for column in stride(from: 0, to: panelCount * panelWidth, by: 8) {
          @inline(__always) func load(_ row: Int) -> Lanes {
            row < inner ? Lanes(at: matrix + row * columns + column, columns - column) : .zero
          }

          var magnitude = Magnitude()
          for row in rows { magnitude.add(load(row)) }
          let target = start(of: run, column: column, in: result)
          magnitude.scale.store(to: target)
          let factor = 1 / magnitude.scale
          for word in 0..<(rows.count + 15) / 16 * 8 {
            let row = rows.lowerBound + word / 8 * 16 + word % 8
            Self.store(load(row) * factor, load(row + 8) * factor, to: target + (1 + word) * panelWidth)
          }
        }
      }
      return result
    }

    /// Returns the right operand for a matrix of columns x inner.
    func panels(ofTransposed matrix: UnsafePointer<Float>) -> Buffer {
      let result = Buffer(repeating: 0, count: panelCount * panelSize)
      let rounded = Buffer(uninitialized: IntegerProduct.runLength)
      defer { extendLifetime(rounded) }
      for column in 0..<columns {
        for run in 0..<runs {
          let target = start(of: run, column: column, in: result)
          target[0] = round(run, of: matrix + column * inner, into: rounded.pointer)
          for word in 0..<(numbers(of: run).count + 15) / 16 * 8 {
            target[(1 + word) * panelWidth] = rounded.pointer[word]
          }
        }
      }
      return result
    }

    /// Returns the matrix of inner x columns that a right operand stands for.
    func matrix(of panels: Buffer) -> Buffer {
      defer { extendLifetime(panels) }
      let result = Buffer(uninitialized: inner * columns)
      for run in 0..<runs {
        for (position, row) in numbers(of: run).enumerated() {
          for column in 0..<columns {
            let scale = start(of: run, column: column, in: panels)
            let word = scale[(1 + position / 16 * 8 + position % 8) * panelWidth].bitPattern
            let integer = Int16(truncatingIfNeeded: position % 16 < 8 ? word : word >> 16)
            result.pointer[row * columns + column] = Float(integer) * scale[0]
          }
        }
      }
      return result
    }

    /// Returns the address of the scale of a run of a column.
    private func start(of run: Int, column: Int, in panels: Buffer) -> UnsafeMutablePointer<Float> {
      let rows = run * (1 + IntegerProduct.runLength)
      return panels.pointer + column / panelWidth * panelSize + rows * panelWidth + column % panelWidth
    }

    /// Rounds two numbers per lane to the halves of a word.
    @inline(__always) private static func store(_ low: Lanes, _ high: Lanes, to words: UnsafeMutablePointer<Float>) {
      // After adding 1.5 * 2^23, the lowest bits of a float are those of the nearest integer.
      let low = (low + 0x1.8p23).bits
      let high = (high + 0x1.8p23).bits
      unsafeBitCast(low & 0xFFFF | high &<< 16, to: Lanes.self).store(to: words)
    }
  }
}

/// The size of the numbers of a run, in each lane.
private struct Magnitude {
  private var squares = Lanes.zero
  private var peak = Lanes.zero

  init() {}

  /// Gives each lane the size of all numbers of both.
  @inline(__always) init(mergingLanesOf first: Magnitude, _ second: Magnitude) {
    squares = Lanes(repeating: heatsweep_lane_sum(first.squares + second.squares))
    peak = Lanes(repeating: heatsweep_lane_maximum(Lanes.larger(first.peak, second.peak)))
  }

  @inline(__always) mutating func add(_ values: Lanes) {
    squares.addProduct(values, values)
    peak = Lanes.larger(peak, unsafeBitCast(values.bits & 0x7FFF_FFFF, to: Lanes.self))
  }

  /// The value of the integer 1. It leaves room for rounding below a norm of 46,340, and is NaN if any number is.
  @inline(__always) var scale: Lanes {
    let least = Lanes.larger(peak * (1 / 32_766), Lanes(repeating: 1e-20))
    return Lanes.larger(least, heatsweep_square_roots(squares) * (1 / 46_300))
  }
}

extension Lanes {
  /// Loads at most `count` floats, and fills up with zeros.
  @inline(__always) fileprivate init(at pointer: UnsafePointer<Float>, _ count: Int) {
    guard count < 8 else {
      self.init(at: pointer)
      return
    }
    self = .zero
    for lane in 0..<Swift.max(count, 0) { self[lane] = pointer[lane] }
  }

  @inline(__always) fileprivate var bits: SIMD8<UInt32> { unsafeBitCast(self, to: SIMD8<UInt32>.self) }

  /// Returns the larger number of each lane, or that of `second` if one is NaN.
  @inline(__always) fileprivate static func larger(_ first: Lanes, _ second: Lanes) -> Lanes {
    second.replacing(with: first, where: first .> second)
  }
}
