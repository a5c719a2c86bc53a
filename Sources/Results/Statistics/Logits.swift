import Foundation

/// Returns the probabilities that some logits stand for.
package func probabilities(logits: some Sequence<Float>) -> [Float] {
  logSoftmax(logits.map(Double.init)).map { Float(exp($0)) }
}

/// Returns the logarithm of the odds of a class against all others. It orders observations as the probability of the
/// class does, also if that is rounded to 0 or 1.
package func logOdds(of classIndex: Int, logits: some Sequence<Float>) -> Double {
  var others = logits.map(Double.init)
  let own = others.remove(at: classIndex)
  return own - logSumExp(others)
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
