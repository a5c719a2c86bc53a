import Foundation

/// Arithmetic mean, accurate to the last digit or two for any length and scale (Neumaier's compensated sum, 1974).
/// Infinite if a value is infinite, NaN if there are infinities of both signs.
package func mean(_ sample: [Double]) throws -> Double {
  try requireNumbers(sample, called: "sample")
  guard sample.allSatisfy(\.isFinite) else { return sample.reduce(0, +) }
  let exponent = binaryExponent(ofLargest: sample)
  return scalbn(meanOfScaled(scaled(sample, byPowerOfTwo: -exponent)), exponent)
}

/// Mean of finite values whose sum can't overflow; exact if all values are equal.
func meanOfScaled(_ values: [Double]) -> Double {
  var sum = 0.0
  var compensation = 0.0
  for value in values {
    let next = sum + value
    compensation += abs(sum) >= abs(value) ? (sum - next) + value : (value - next) + sum
    sum = next
  }
  return (sum + compensation) / Double(values.count)
}

/// Sum of squared deviations from the mean, for finite values whose squares can't overflow; exactly 0 if all are equal.
package func squaredDeviations(ofScaled values: [Double]) -> Double {
  guard let first = values.first, values.contains(where: { $0 != first }) else { return 0 }
  let mean = meanOfScaled(values)
  return values.reduce(0) { $0 + ($1 - mean) * ($1 - mean) }
}

/// Binary exponent of the largest magnitude among finite `values`; 0 if all are zero. Values that are divided by 2 to
/// this power, which is exact, have sums and squares that neither overflow nor vanish.
func binaryExponent(ofLargest values: [Double]) -> Int {
  let largest = values.reduce(0) { max($0, abs($1)) }
  return largest > 0 ? Int(largest.exponent) : 0
}

/// Returns `values` times 2^`exponent`, exact except for negligibly small results.
func scaled(_ values: [Double], byPowerOfTwo exponent: Int) -> [Double] {
  values.map { scalbn($0, exponent) }
}

package func median(_ sample: [Double]) throws -> Double {
  try quartiles(sample).median
}

package func quartiles(_ sample: [Double]) throws -> (lower: Double, median: Double, upper: Double) {
  try requireNumbers(sample, called: "sample")
  let sorted = sample.sorted()
  return (quantile(sorted: sorted, 0.25), quantile(sorted: sorted, 0.5), quantile(sorted: sorted, 0.75))
}

/// Quantile, interpolated linearly between order statistics (type 7 of Hyndman and Fan, The American Statistician 50,
/// 1996; NumPy's default). NaN only between infinities of opposite sign.
private func quantile(sorted: [Double], _ probability: Double) -> Double {
  let position = probability * Double(sorted.count - 1)
  let lowerIndex = Int(position)
  let fraction = position - Double(lowerIndex)
  // A quantile on a value, or between equal values, is not interpolated, which would give NaN for infinities.
  guard fraction > 0, sorted[lowerIndex] != sorted[lowerIndex + 1] else { return sorted[lowerIndex] }
  // The interpolation is a weighted sum, because the difference of huge values could overflow.
  return sorted[lowerIndex] * (1 - fraction) + sorted[lowerIndex + 1] * fraction
}

extension [Double] {
  /// The mean; `nil` without elements.
  package var mean: Double? { isEmpty ? nil : reduce(0, +) / Double(count) }
}
