import Foundation

/// The distribution from which a hyperparameter is sampled. Samplers work in the unit cube: they choose a coordinate
/// from 0 to 1, called a position, and `value(at:)` maps the position to a value.
///
/// A numeric range is sampled log-uniformly, or uniformly if its lower bound is 0.
package enum Distribution: Codable, Sendable, Hashable {
  /// The numbers between two bounds, with 0 <= low < high.
  case float(low: Double, high: Double)

  /// The integers between two bounds, which are included, with 0 <= low < high.
  case integer(low: Int, high: Int)

  /// A list of distinct, equally likely values. With m values, index k is chosen by the positions k/m ..< (k + 1)/m.
  case categorical([SettingValue])

  /// Creates a categorical distribution. The choices are sorted if all are numbers, and otherwise keep their order.
  package init(choices: [SettingValue]) {
    let numbers = choices.compactMap(\.number)
    self = .categorical(numbers.count == choices.count ? numbers.sorted().map(SettingValue.number) : choices)
  }

  /// The lowest and the highest number of a range; `nil` for a categorical distribution.
  package var bounds: ClosedRange<Double>? {
    switch self {
    case .float(let low, let high): low...high
    case .integer(let low, let high): Double(low)...Double(high)
    case .categorical: nil
    }
  }

  /// The values of a categorical distribution; empty for a range.
  package var choices: [SettingValue] {
    if case .categorical(let choices) = self { choices } else { [] }
  }

  /// Whether a range satisfies `0 <= low < high`, or a categorical distribution has at least one choice.
  var isValid: Bool {
    switch self {
    case .float(let low, let high): 0 <= low && low < high
    case .integer(let low, let high): 0 <= low && low < high
    case .categorical(let choices): !choices.isEmpty
    }
  }

  /// Whether the distribution is a range that is sampled on a logarithmic scale.
  package var isLogarithmic: Bool { bounds.map { $0.lowerBound > 0 } ?? false }

  /// Whether all values are numbers, so that close positions stand for similar values.
  var isOrdered: Bool { choices.allSatisfy { $0.number != nil } }

  /// Returns the value at a position from 0 to 1.
  package func value(at position: Double) -> SettingValue {
    switch self {
    case .float(let low, let high):
      return .number(number(at: position, in: low...high))
    case .integer(let low, let high):
      let rounded = number(at: position, in: Self.numbers(roundingTo: low...high)).rounded()
      return .number(min(max(Double(low), rounded + 0), Double(high)))
    case .categorical(let choices):
      return choices[min(max(Int(position * Double(choices.count)), 0), choices.count - 1)]
    }
  }

  /// Returns a position that `value(at:)` maps to `value`; `nil` if the distribution does not contain the value.
  package func position(of value: SettingValue) -> Double? {
    switch (self, value) {
    case (.float(let low, let high), .number(let number)) where (low...high).contains(number):
      position(of: number, in: low...high)
    case (.integer(let low, let high), .number(let number))
    where Int(exactly: number).map((low...high).contains) == true:
      position(of: number, in: Self.numbers(roundingTo: low...high))
    case (.categorical(let choices), _):
      choices.firstIndex(of: value).map { (Double($0) + 0.5) / Double(choices.count) }
    default:
      nil
    }
  }

  /// Rounds a position to the canonical position of its integer or categorical value, so that equal values have equal
  /// positions. Positions in a continuous range are unchanged.
  func snapped(_ position: Double) -> Double {
    if case .float = self { return position }
    return self.position(of: value(at: position)) ?? position
  }

  /// Returns the real interval `low - 0.5 ... high + 0.5`, from which integers are sampled by rounding. Without the
  /// margins, `low` and `high` would be half as likely as their neighbors.
  private static func numbers(roundingTo integers: ClosedRange<Int>) -> ClosedRange<Double> {
    Double(integers.lowerBound) - 0.5...Double(integers.upperBound) + 0.5
  }

  private func number(at position: Double, in range: ClosedRange<Double>) -> Double {
    guard !isLogarithmic else { return geometricInterpolation(in: range, at: position) }
    return min(range.lowerBound + (range.upperBound - range.lowerBound) * position, range.upperBound)
  }

  private func position(of number: Double, in range: ClosedRange<Double>) -> Double {
    let (low, high) = (range.lowerBound, range.upperBound)
    return isLogarithmic ? (log(number) - log(low)) / (log(high) - log(low)) : (number - low) / (high - low)
  }
}

/// Returns low^(1 - position) x high^position for a positive range and a position from 0 to 1.
///
/// The power is computed by repeatedly bisecting the range at its geometric mean. Bisection needs only products and
/// square roots, which, unlike `exp` and `log`, give identical results on all machines.
private func geometricInterpolation(in range: ClosedRange<Double>, at position: Double) -> Double {
  if position >= 1 { return range.upperBound }
  var (low, high) = (range.lowerBound, range.upperBound)
  var rest = position
  while rest > 0 {
    let middle = (low * high).squareRoot()
    rest *= 2
    if rest >= 1 {
      low = middle
      rest -= 1
    } else {
      high = middle
    }
  }
  // Rounding may move the geometric mean of two almost equal bounds out of their interval.
  return min(max(low, range.lowerBound), range.upperBound)
}
