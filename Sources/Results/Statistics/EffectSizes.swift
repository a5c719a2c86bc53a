/// Cohen's d of independent samples: mean of `a` minus mean of `b`, in pooled standard deviations (Cohen, Statistical
/// Power Analysis for the Behavioral Sciences, 1988, with Bessel's correction in both variances).
///
/// If one sample has a single value, the unit is the other sample's standard deviation.
package func cohenD(_ a: [Double], _ b: [Double]) throws -> Double {
  try requireFiniteNumbers(a, called: SampleName.first)
  try requireFiniteNumbers(b, called: SampleName.second)
  guard a.count + b.count >= 3 else {
    throw StatisticsError(SampleName.both, .tooFew(needed: 3, found: a.count + b.count))
  }
  // The samples are scaled so that no square overflows, which does not change d.
  let exponent = -binaryExponent(ofLargest: a + b)
  let a = scaled(a, byPowerOfTwo: exponent)
  let b = scaled(b, byPowerOfTwo: exponent)
  let squares = squaredDeviations(ofScaled: a) + squaredDeviations(ofScaled: b)
  guard squares > 0 else { throw StatisticsError(SampleName.both, .constant) }
  let deviation = (squares / Double(a.count + b.count - 2)).squareRoot()
  return (meanOfScaled(a) - meanOfScaled(b)) / deviation
}
