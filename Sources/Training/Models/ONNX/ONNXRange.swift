import Images
import ModelExchange

/// A range of rows or columns in an ONNX graph. Both ends are scalars with whole numbers.
struct ONNXRange {
  let start: ONNXValue
  let end: ONNXValue

  var count: ONNXValue { end - start }

  /// Returns whether positions lie in the range.
  func contains(_ positions: ONNXValue) -> ONNXValue {
    positions("GreaterOrEqual", start)("And", positions("Less", end))
  }

  /// See `CenterBox.pixels(in:)`.
  /// - Parameter axis: 0 for rows, 1 for columns.
  func center(_ box: CenterBox, axis: Int) -> ONNXRange {
    // Float32 would round some halves in the other direction, and its constants cannot hold the fractions.
    func pixels(_ fraction: Double) -> ONNXValue {
      let constants = [Int(fraction * 0x1p60), 1 << 59, 1 << 60].map { [$0].value(in: start.graph).cast(to: .double) }
      return ((count.cast(to: .double) * constants[0] + constants[1]) / constants[2]).cast(to: .int64).cast()("Squeeze")
    }

    let first = pixels([box.top, box.left][axis])("Min", count - 1)
    let last = (count - pixels(1 - [box.bottom, box.right][axis]))("Max", first + 1)
    return ONNXRange(start: start + first, end: start + last)
  }

  /// See `PixelRectangle.scaled(from:to:)`.
  func scaled(from: ONNXValue, to size: ONNXValue) -> ONNXRange {
    let edges = [start, end].map { ($0("Relu") * size / from + 0.5)("Floor") }
    let first = edges[0]("Min", size - 1)
    return ONNXRange(start: first, end: edges[1]("Max", first + 1)("Min", size))
  }
}

extension ONNXRange {
  /// Creates the range of all pixels of an axis.
  init(count: ONNXValue) {
    self.init(start: 0.value(in: count.graph), end: count)
  }

  /// Returns the rows and the columns of `PixelRectangle(scanIn:width:)`.
  /// - Parameter isLit: ones and zeros, 1 x 1 x rows x columns.
  static func scan(in isLit: ONNXValue) -> [ONNXRange] {
    let ranges = [3, 2].map { otherAxis in
      let counts = isLit.reduced("Sum", [otherAxis])("Reshape", [-1])
      let isDark = counts("Less", counts.reduced("Max", [0]) / 4).cast()
      let maxMarkCount = counts.reduced("Sum", [0]) * PixelRectangle.maxMarkShare

      func sums(_ values: ONNXValue, fromEnd: Bool) -> ONNXValue {
        values("CumSum", [0].value(in: values.graph)("Squeeze"), with: ["reverse": .integer(fromEnd ? 1 : 0)])
      }

      let inner = [false, true].reduce(counts) { inner, isAtEnd in
        let isGap = isDark * sums(counts, fromEnd: isAtEnd)("Less", maxMarkCount).cast()
        return inner * sums(isGap, fromEnd: !isAtEnd)("Less", 1).cast()
      }
      let quarter = inner.reduced("Max", [0]) / 4
      let isWide = inner("Greater", quarter * 3).cast()
      let first = isWide("ArgMax")
      let last = isWide("ArgMax", with: ["select_last_index": .integer(1)])
      let rises = counts("Gather", first) - counts("Pad", [1, 0])("Gather", first)
      let falls = counts("Gather", last) - counts("Pad", [-1, 1])("Gather", last)
      return ONNXRange(
        start: rises("Greater", quarter)("Where", first.cast(), 0)("Squeeze"),
        end: falls("Greater", quarter)("Where", last.cast() + 1, counts.size(0))("Squeeze"))
    }
    let sizes = [isLit.size(2), isLit.size(3)]
    let isSmall = (ranges[0].count * ranges[1].count)("Less", sizes[0] * sizes[1] * PixelRectangle.minScanArea)
    return zip(sizes.map(ONNXRange.init), ranges).map { $0.chosen(if: isSmall, else: $1) }
  }

  /// See `CropWindow.limited(to:)`.
  static func limited(_ window: [ONNXRange], to limits: [ONNXRange]) -> [ONNXRange] {
    let parts = zip(window, limits).map { ONNXRange(start: $0.start("Max", $1.start), end: $0.end("Min", $1.end)) }
    let isEmpty = parts.map(\.count).combined(by: "Min")("Less", 1)
    return zip(window, parts).map { $0.chosen(if: isEmpty, else: $1) }
  }

  private func chosen(if condition: ONNXValue, else other: ONNXRange) -> ONNXRange {
    ONNXRange(start: condition("Where", start, other.start), end: condition("Where", end, other.end))
  }
}
