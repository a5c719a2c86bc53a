/// Where most values of an image lie. A gain changes it as it changes the values, but a mark hardly does, if it covers
/// less than a tenth of the pixels, and is either much smaller than the foreground, or far brighter and less than three
/// times as large. An object on a noisy ground looks like such a mark, unless it covers a tenth.
package struct Bulk: Sendable {
  /// The percentage of the values at each end that are ignored.
  package static let margin = 10.0

  /// The multiple of the foreground's lower quartile above which values are marks.
  package static let markFactor = 3.0

  /// The lowest and the highest value that are not ignored.
  let low: Double
  package let high: Double

  /// The value of no signal: 0, or `low` if that is negative.
  package let base: Double

  /// The distance from the base to the level, which is the median of the foreground without marks; 0 if there is none.
  package let unit: Double

  /// - Parameter slices: finite numbers, at least one.
  init(_ slices: [[Float]]) {
    let histogram = PercentileHistogram(slices)
    let (low, high) = (histogram.percentile(Self.margin), histogram.percentile(100 - Self.margin))
    let base = min(low, 0)
    let values = slices.joined()
    // Weighting the values by themselves keeps the threshold above the noise, however much background there is.
    var (sum, squares) = (0.0, 0.0)
    for value in values {
      let excess = min(max(Double(value), base), high) - base
      sum += excess
      squares += excess * excess
    }

    func percent(above excess: Double) -> Double {
      100 * Double(values.count { Double($0) > base + excess }) / Double(values.count)
    }

    let foreground = percent(above: sum > 0 ? squares / sum / 3 : 0)
    let marks = percent(above: Self.markFactor * (histogram.percentile(100 - 0.75 * foreground) - base))
    (self.low, self.high, self.base) = (low, high, base)
    unit = foreground > 0 ? histogram.percentile(100 - (foreground + marks) / 2) - base : 0
  }
}
