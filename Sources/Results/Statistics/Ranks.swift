/// Whether two numbers are equal except for rounding errors.
///
/// Most metrics are counts divided by the number of images, so ties are common, but arithmetic breaks them: 0.98 - 0.94
/// and 0.91 - 0.87 differ in their last digits. All ranks therefore treat such numbers as tied.
/// - Parameter scale: the largest magnitude that entered the computation of `a` and `b`; `max(|a|, |b|)` by default.
func areTied(_ a: Double, _ b: Double, scale: Double? = nil) -> Bool {
  let tolerance = 1e-12 * (scale ?? max(abs(a), abs(b)))
  return a == b || (tolerance.isFinite && abs(a - b) <= tolerance)
}

/// Returns the values with rounding errors removed: absolute values that are tied (see `areTied`) become exactly equal,
/// and absolute values that are tied with 0 become exactly 0. Signs are kept.
/// - Parameter scales: for each value, the largest magnitude that entered its computation; its absolute value by
///   default.
func equalizingTies(_ values: [Double], scales: [Double]? = nil) -> [Double] {
  let scales = scales ?? values.map(abs)
  var result = values
  var magnitude = 0.0
  for index in values.indices.sorted(by: { abs(values[$0]) < abs(values[$1]) }) {
    if !areTied(magnitude, abs(values[index]), scale: scales[index]) { magnitude = abs(values[index]) }
    result[index] = values[index] < 0 ? -magnitude : magnitude
  }
  return result
}

/// Differences of matched pairs, second value minus first, without rounding errors that would break ties.
package func pairedDifferences(_ pairs: [(Double, Double)]) -> [Double] {
  let differences = pairs.map { first, second in second - first }
  let scales = pairs.map { first, second in max(abs(first), abs(second)) }
  return equalizingTies(differences, scales: scales)
}

/// Ranks of a sample, from 1; tied values get their mean rank. Infinities are ranked like other values.
struct Midranks {
  private(set) var ranks: [Double]

  /// Sum of t^3 - t over the groups of t tied values; 0 without ties.
  private(set) var tieTerm = 0.0

  init(_ values: [Double]) {
    let order = values.indices.sorted { values[$0] < values[$1] }
    ranks = [Double](repeating: 0, count: values.count)
    var start = 0
    while start < order.count {
      var end = start + 1
      while end < order.count, areTied(values[order[start]], values[order[end]]) {
        end += 1
      }
      for position in start..<end {
        ranks[order[position]] = Double(start + end + 1) / 2
      }
      let tiedCount = Double(end - start)
      tieTerm += tiedCount * tiedCount * tiedCount - tiedCount
      start = end
    }
  }
}
