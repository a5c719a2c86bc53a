import Foundation

/// A function from intensities to levels from 0, black, to 1, white.
package enum DisplayWindow: Codable, Hashable, Sendable {
  /// A linear ramp from black to white. If both intensities are equal, larger ones are white and all others black.
  case linear(black: Double, white: Double)

  case sigmoid(center: Double, width: Double)

  /// A lookup table with at least one level, for the intensities `first`, `first + 1` and so on.
  case table(first: Double, levels: [Float])

  package func apply(to values: [Float]) -> [Float] {
    switch self {
    case .linear(let black, let white): Self.scale(values, black: black, range: white - black)
    case .sigmoid(let center, let width): values.map { Float(1 / (1 + exp(-4 * (Double($0) - center) / width))) }
    case .table(let first, let levels): values.map { levels.entry(at: Double($0) - first) }
    }
  }

  /// Returns the window that displays `sum - intensity` as the negative of what this one displays for `intensity`.
  func mirrored(sum: Double) -> DisplayWindow {
    switch self {
    case .linear(let black, let white): .linear(black: sum - white, white: sum - black)
    case .sigmoid(let center, let width): .sigmoid(center: sum - center, width: width)
    case .table(let first, let levels):
      .table(first: sum - first - Double(levels.count - 1), levels: levels.reversed().map { 1 - $0 })
    }
  }

  /// The reason why the window, which may come from a file, would not give a level for each value; `nil` if it does.
  package var rejectionReason: String? {
    let isValid =
      switch self {
      case .linear(let black, let white): (white - black).isFinite
      case .sigmoid(_, let width): width != 0
      case .table(_, let levels): !levels.isEmpty
      }
    return isValid ? nil : "invalid window: \(self)"
  }

  private static func scale(_ values: [Float], black: Double, range: Double) -> [Float] {
    guard range > 0 else { return values.map { Double($0) > black ? 1 : 0 } }
    return values.vectorMap {
      let value = (Double($0) - black) / range
      return Float(value < 0 ? 0 : value > 1 ? 1 : value)
    }
  }
}

extension DisplayWindow: CustomStringConvertible {
  package var description: String {
    switch self {
    case .linear(let black, let white): String(format: "from %.6g to %.6g", black, white)
    case .sigmoid(let center, let width): String(format: "a sigmoid with center %.6g and width %.6g", center, width)
    case .table(_, let levels): "a table of \(levels.count) entries"
    }
  }
}

extension Array {
  /// Returns the entry of a lookup table that is nearest to an index. The table must not be empty.
  func entry(at index: Double) -> Element {
    self[index > 0 ? Int(Swift.min(index.rounded(), Double(count - 1))) : 0]
  }
}
