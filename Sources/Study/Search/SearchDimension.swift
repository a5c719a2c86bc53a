import Foundation

/// The possible values of a hyperparameter, which positions in 0...1 map to, so that samplers see a unit cube.
package enum SearchDimension: Sendable {
  /// Equal steps are equal ratios, with 0 < low < high.
  case logarithmic(low: Double, high: Double)

  /// Equal steps are equal differences, with low < high.
  case linear(low: Double, high: Double)

  /// A list of at least one value, without duplicates. Choice k of m, counted from 0, covers k/m ..< (k + 1)/m and is
  /// represented by the midpoint. `BayesianSampler` assumes that neighbors in the list give similar results.
  case choices([Double])

  /// - Parameter position: the position in the range, from 0 to 1.
  package func value(at position: Double) -> Double {
    switch self {
    case .logarithmic(let low, let high): geometricInterpolation(from: low, to: high, at: position)
    case .linear(let low, let high): min(low + (high - low) * position, high)
    case .choices(let choices): choices[Self.choiceIndex(at: position, count: choices.count)]
    }
  }

  /// The inverse of `value(at:)`; `nil` if the dimension does not contain the value.
  package func position(of value: Double) -> Double? {
    switch self {
    case .logarithmic(let low, let high):
      low <= value && value <= high ? log(value / low) / log(high / low) : nil
    case .linear(let low, let high):
      low <= value && value <= high ? (value - low) / (high - low) : nil
    case .choices(let choices):
      choices.firstIndex(of: value).map { Self.midpoint(ofChoice: $0, count: choices.count) }
    }
  }

  /// The midpoint of the choice at a position, or the position in a continuous dimension.
  func snapped(_ position: Double) -> Double {
    guard case .choices(let choices) = self else { return position }
    return Self.midpoint(ofChoice: Self.choiceIndex(at: position, count: choices.count), count: choices.count)
  }

  /// All choices, or five evenly spaced positions including both ends.
  var gridPositions: [Double] {
    switch self {
    case .logarithmic, .linear: [0, 0.25, 0.5, 0.75, 1]
    case .choices(let choices): choices.indices.map { Self.midpoint(ofChoice: $0, count: choices.count) }
    }
  }

  private static func choiceIndex(at position: Double, count: Int) -> Int {
    min(Int(position * Double(count)), count - 1)
  }

  private static func midpoint(ofChoice index: Int, count: Int) -> Double {
    (Double(index) + 0.5) / Double(count)
  }
}

extension [SearchDimension] {
  /// Points with the same values become equal.
  func snapped(_ point: [Double]) -> [Double] {
    zip(self, point).map { $0.snapped($1) }
  }
}

/// Returns lowest^(1 - position) x highest^position for 0 < lowest < highest and positions in 0...1.
///
/// Bisects the range at geometric means. Products and square roots, unlike `exp` and `log`, round alike on all
/// machines.
private func geometricInterpolation(from lowest: Double, to highest: Double, at position: Double) -> Double {
  if position >= 1 { return highest }
  var low = lowest
  var high = highest
  var rest = position
  for _ in 0..<53 {
    // The roots are taken separately, because the product of two small numbers could underflow.
    let middle = low.squareRoot() * high.squareRoot()
    rest *= 2
    if rest >= 1 {
      low = middle
      rest -= 1
    } else {
      high = middle
    }
  }
  return min(max(low, lowest), highest)
}
