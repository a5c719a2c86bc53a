import Foundation

/// The scale of an axis, which maps values to pixels and positions the ticks.
package struct Scale {
  package struct Tick {
    package let value: Double
    package let label: String
  }

  let isLogarithmic: Bool

  /// Values at the ends of the axis; `low` is positive on a logarithmic axis.
  package let low: Double

  package let high: Double

  /// The pixel positions of `low` and `high`.
  let ends: (start: Double, end: Double)

  package let ticks: [Tick]

  /// The range of absolute values that an axis can show. Values outside it are clamped, or count as 0 if they are too
  /// small for a linear axis, so that the ratio of the ends of an axis is finite.
  private static let magnitudes = 1e-150...1e150

  package func position(_ value: Double) -> Double {
    let clamped = min(max(value.isFinite ? value : low, low), high)
    let fraction = isLogarithmic ? log(clamped / low) / log(high / low) : (clamped - low) / (high - low)
    return ends.start + fraction * (ends.end - ends.start)
  }

  /// Returns a linear axis that covers the finite values and ends on round numbers. If `range` is given, the axis stays
  /// within it; its bounds should be round numbers too.
  package static func linear(
    _ values: [Double], within range: ClosedRange<Double>? = nil, unit: MetricUnit = .number,
    on ends: (start: Double, end: Double)
  ) -> Scale {
    let limit = magnitudes.upperBound
    let finite = values.filter(\.isFinite).map { abs($0) < magnitudes.lowerBound ? 0 : min(max($0, -limit), limit) }
    var (low, high) = (finite.min() ?? 0, finite.max() ?? 1)
    // Equal values need a margin on both sides.
    if !(high - low > max(abs(low), abs(high)) * 1e-12) {
      let margin = low == 0 ? 0.5 : abs(low) / 2
      (low, high) = (low - margin, high + margin)
    }
    if let range {
      low = max(low, range.lowerBound)
      high = min(high, range.upperBound)
      // No value is within the limits.
      if low >= high { (low, high) = (range.lowerBound, range.upperBound) }
    }
    let step = roundStep((high - low) / 5)
    // The first and the last tick are multiples of the step; 1e-9 compensates for rounding errors.
    let first = (low / step + 1e-9).rounded(.down)
    let last = (high / step - 1e-9).rounded(.up)
    let factor = unit == .fraction ? 100.0 : 1
    let decimals = min(max(0, Int((-log10(step * factor) - 1e-9).rounded(.up))), 12)
    let ticks = stride(from: first, through: last + 0.5, by: 1).map { index in
      // Adding 0 turns -0 into 0.
      let value = index * step * factor + 0
      let text = (1e-12..<1e12).contains(step) ? NumberText.fixed(value, decimals) : NumberText.significant(value)
      return Tick(
        value: index * step,
        label: text.replacingOccurrences(of: "-", with: "−") + (unit == .fraction ? "\u{A0}%" : ""))
    }
    return Scale(isLogarithmic: false, low: first * step, high: last * step, ends: ends, ticks: ticks)
  }

  /// Logarithmic axis that covers the positive values. If any value is `floor` or less, such as 0, the axis starts
  /// there, with a label that begins with "≤".
  package static func logarithmic(
    _ values: [Double], floor: Double? = nil, on ends: (start: Double, end: Double)
  ) -> Scale {
    let positive = values.filter { $0.isFinite && $0 > (floor ?? 0) }
      .map { min(max($0, magnitudes.lowerBound), magnitudes.upperBound) }
    let startsAtFloor = floor != nil && values.contains { $0 <= (floor ?? 0) }
    let fallback: Double = floor ?? 0.1
    var low = startsAtFloor ? fallback : (positive.min() ?? fallback)
    var high = max(positive.max() ?? low, low)
    // A wide range ends on powers of ten; a narrow one ends close to its values and has ticks in between.
    let isWide = high / low > 50
    if isWide {
      low = pow(10, (log10(low) + 1e-9).rounded(.down))
      high = pow(10, (log10(high) - 1e-9).rounded(.up))
    } else {
      if !startsAtFloor { low /= 1.1 }
      high *= 1.1
    }
    let firstDecade = Int(log10(low).rounded(.down))
    let lastDecade = Int(log10(high).rounded(.up))
    // At most 8 powers of ten are labeled.
    let decadeStep = isWide ? max(1, (lastDecade - firstDecade + 6) / 7) : 1
    let steps: [Double] =
      if isWide {
        [1]
      } else if high / low < 12 {
        [1, 1.5, 2, 3, 5, 7]
      } else {
        [1, 2, 5]
      }
    let usesPowersOfTen = low < 0.09 || high > 1000
    var ticks: [Tick] = []
    for decade in firstDecade...lastDecade where (decade - firstDecade) % decadeStep == 0 {
      for step in steps {
        let value = step * pow(10, Double(decade))
        guard value >= low * 0.999, value <= high * 1.001 else { continue }
        let power = NumberText.powerOfTen(decade)
        let scientific = step == 1 ? power : "\(NumberText.short(step))\u{A0}×\u{A0}\(power)"
        let text = usesPowersOfTen ? scientific : NumberText.short(value)
        ticks.append(Tick(value: value, label: startsAtFloor && ticks.isEmpty ? "≤\u{A0}\(text)" : text))
      }
    }
    return Scale(isLogarithmic: true, low: low, high: high, ends: ends, ticks: ticks)
  }

  /// The smallest of 1, 2 or 5 times a power of ten that is at least `minimum`.
  private static func roundStep(_ minimum: Double) -> Double {
    let power = pow(10, log10(minimum).rounded(.down))
    return ([1, 2, 5, 10].first { $0 * power >= minimum * 0.999 } ?? 10) * power
  }

  /// Axis on which the value k stands for the label with index k. Long labels are shortened.
  package static func categories(_ labels: [String], on ends: (start: Double, end: Double)) -> Scale {
    let width = max((ends.end - ends.start) / Double(max(labels.count, 1)) - 6, 64)
    let ticks = labels.enumerated().map {
      Tick(value: Double($0), label: Plot.truncated($1, among: labels, toWidth: width, size: 12))
    }
    return Scale(isLogarithmic: false, low: -0.5, high: Double(labels.count) - 0.5, ends: ends, ticks: ticks)
  }

  static func integers(upTo last: Int, on ends: (start: Double, end: Double)) -> Scale {
    let ticks = stride(from: 1, through: max(last, 1), by: max(1, last / 6)).map {
      Tick(value: Double($0), label: "\($0)")
    }
    let (low, high) = last > 1 ? (1.0, Double(last)) : (0.5, 1.5)
    return Scale(isLogarithmic: false, low: low, high: high, ends: ends, ticks: ticks)
  }
}
