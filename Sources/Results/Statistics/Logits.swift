import Foundation

/// Returns the probabilities that some logits stand for.
package func probabilities(logits: some Sequence<Float>) -> [Float] {
  logSoftmax(logits.map(Double.init)).map { Float(exp($0)) }
}

/// Returns the logarithm of the odds of each class against all others. It orders observations as the probability of the
/// class does, also if that is rounded to 0 or 1.
/// - Complexity: O(*n*) for *n* classes.
package func logOdds(logits: some Sequence<Float>) -> [Double] {
  let values = logits.map(Double.init)
  guard let top = values.indices.max(by: { values[$0] < values[$1] }) else { return [] }
  var others = values
  let maximum = others.remove(at: top)
  let sumOfOthers = others.reduce(0) { $0 + exp($1 - maximum) }
  // All classes but the top one have that among their others, so that the subtraction loses no digits that matter.
  return values.indices.map { index in
    guard index != top else { return maximum - logSumExp(others) }
    return values[index] - (maximum + log1p(sumOfOthers - exp(values[index] - maximum)))
  }
}

/// Returns the logarithms of the probabilities that some logits stand for.
func logSoftmax(_ logits: [Double]) -> [Double] {
  let normalizer = logSumExp(logits)
  return logits.map { $0 - normalizer }
}

private func logSumExp(_ values: [Double]) -> Double {
  let maximum = values.max() ?? 0
  return maximum + log(values.reduce(0) { $0 + exp($1 - maximum) })
}
