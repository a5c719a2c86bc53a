import Foundation

/// Returns the softmax of the logits.
package func probabilities(logits: some Sequence<Float>) -> [Float] {
  logSoftmax(logits.map(Double.init)).map { Float(exp($0)) }
}

/// Returns `log(p / (1 - p))` for the softmax probability p of each class. Log-odds rank observations in the same order
/// as probabilities do, but remain distinct when probabilities round to 0 or 1.
/// - Complexity: O(*n*) for *n* classes.
package func logOdds(logits: some Sequence<Float>) -> [Double] {
  let values = logits.map(Double.init)
  guard let top = values.indices.max(by: { values[$0] < values[$1] }) else { return [] }
  var others = values
  let maximum = others.remove(at: top)
  let sumOfOthers = others.reduce(0) { $0 + exp($1 - maximum) }
  // For every class except the top class, the sum over the other classes includes the top class and is dominated by it.
  // The subtraction below therefore loses no significant precision.
  return values.indices.map { index in
    guard index != top else { return maximum - logSumExp(others) }
    return values[index] - (maximum + log1p(sumOfOthers - exp(values[index] - maximum)))
  }
}

func logSoftmax(_ logits: [Double]) -> [Double] {
  let normalizer = logSumExp(logits)
  return logits.map { $0 - normalizer }
}

private func logSumExp(_ values: [Double]) -> Double {
  let maximum = values.max() ?? 0
  return maximum + log(values.reduce(0) { $0 + exp($1 - maximum) })
}
