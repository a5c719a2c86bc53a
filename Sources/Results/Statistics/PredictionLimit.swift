import Foundation

/// Returns the value that a new observation exceeds with a small probability, on average over samples.
///
/// A quantile of the sample would not do: a new observation exceeds even the largest of 18 once in 19 times. The limit
/// is therefore extrapolated from the mean excess of the largest values (Weissman, JASA 73, 1978), and allows for the
/// uncertainty of that mean. It is exact for independent observations with an exponential tail.
/// - Parameters:
///   - sample: at least two finite numbers.
///   - independentCount: the number of independent sources of the sample, such as patients; at least 2.
package func upperPredictionLimit(of sample: [Double], independentCount: Int, exceededWith probability: Double)
  -> Double
{
  let sorted = sample.sorted(by: >)
  let sourcesInTail = Double(independentCount).squareRoot().rounded(.down)
  let tailProbability = (sourcesInTail + 1) / Double(independentCount + 1)
  let valuesInTail = (sourcesInTail * Double(sample.count) / Double(independentCount)).rounded()
  let count = min(max(Int(valuesInTail), 1), sample.count - 1)
  let totalExcess = sorted[..<count].reduce(0) { $0 + ($1 - sorted[count]) }
  return sorted[count] + totalExcess * (pow(tailProbability / probability, 1 / Double(count)) - 1)
}
