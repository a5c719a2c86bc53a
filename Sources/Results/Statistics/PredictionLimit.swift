import Foundation

/// Returns an upper prediction limit: the value that a new observation exceeds with the given small `probability`, on
/// average over samples.
///
/// A quantile of the sample cannot reach small probabilities: a new observation exceeds even the maximum of 18 values
/// with probability 1 / 19. The limit is therefore extrapolated from the mean amount by which the largest values exceed
/// the next largest value (Weissman, JASA 73, 1978), and accounts for the uncertainty of that mean. The limit is exact
/// for independent observations with an exponential tail.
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
