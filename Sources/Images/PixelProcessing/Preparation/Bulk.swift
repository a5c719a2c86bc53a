/// Where most values of an image lie. A gain changes it as it changes the values, but a mark that covers less than a
/// tenth of the pixels hardly does, however bright or dark it is.
package struct Bulk {
  /// The percentage of the values at each end that are ignored.
  package static let margin = 10.0

  /// The lowest and the highest value that are not ignored.
  let low: Double
  let high: Double

  /// The value of no signal: 0, or `low` if that is negative.
  let base: Double

  /// The distance from the base to the level, which is the median of the foreground; 0 if there is no foreground.
  let unit: Double

  /// - Parameter slices: finite numbers, at least one.
  init(_ slices: [[Float]]) {
    let histogram = PercentileHistogram(slices)
    let (low, high) = (histogram.percentile(Self.margin), histogram.percentile(100 - Self.margin))
    let base = min(low, 0)
    let values = slices.joined()
    let count = Double(values.count)
    // The foreground begins halfway to the mean, so that the level does not depend on how much background there is.
    let mean = values.reduce(0) { $0 + min(max(Double($1), base), high) - base } / count
    let fraction = Double(values.count { Double($0) > base + mean / 2 }) / count
    (self.low, self.high, self.base) = (low, high, base)
    unit = fraction > 0 ? histogram.percentile(100 - 50 * fraction) - base : 0
  }
}
