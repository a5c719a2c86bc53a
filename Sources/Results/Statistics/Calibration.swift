import Foundation

/// Returns the temperature by which logits are divided to calibrate the probabilities of a classifier (Guo et al.,
/// 2017): that with the highest likelihood of the true classes; 1 without images or with logits that are not finite.
///
/// The labels are smoothed as in Platt's method, so that a classifier without errors on a few images stays uncertain.
/// - Parameter logits: images x classes.
package func calibrationTemperature(logits: [Float], classes: [Int]) -> Double {
  guard !classes.isEmpty, logits.allSatisfy(\.isFinite) else { return 1 }
  let classCount = logits.count / classes.count
  guard classCount > 1 else { return 1 }
  let otherClass = 1 / (Double(classes.count) + 2) / Double(classCount - 1)

  /// The first and second derivative of the loss with respect to the factor of the logits. The loss is convex.
  func derivatives(at factor: Double) -> (first: Double, second: Double) {
    var first = 0.0
    var second = 0.0
    for (image, trueClass) in classes.enumerated() {
      let row = logits[image * classCount..<(image + 1) * classCount].map(Double.init)
      let maximum = row.max() ?? 0
      var total = 0.0
      var mean = 0.0
      var square = 0.0
      var target = 0.0
      for (index, logit) in row.enumerated() {
        let weight = exp(factor * (logit - maximum))
        total += weight
        mean += weight * logit
        square += weight * logit * logit
        target += logit * (index == trueClass ? 1 - otherClass * Double(classCount - 1) : otherClass)
      }
      first += mean / total - target
      second += square / total - mean / total * mean / total
    }
    return (first, second)
  }

  var low = 0.02
  var high = 50.0
  var factor = 1.0
  for _ in 0..<60 where high / low > 1.000_1 {
    let (first, second) = derivatives(at: factor)
    if first > 0 {
      high = factor
    } else {
      low = factor
    }
    let newton = factor - first / second
    let next = newton > low && newton < high ? newton : (low * high).squareRoot()
    if abs(next - factor) < 1e-6 * factor { return 1 / next }
    factor = next
  }
  return 1 / factor
}
