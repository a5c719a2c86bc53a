import Conclusions
import Foundation
import Statistics
import Studies
import TrialResults

/// The tests that a statistician would use, against whose power that of the report is measured.
///
/// - Folds: the corrected resampled t test (Nadeau and Bengio, 2003).
/// - AUROC: DeLong's test, with Welch's degrees of freedom. For tiles, a t test over the slides (Obuchowski, 1997).
/// - Accuracies: McNemar's test, with weights that balance the classes.
/// - Seeds: a paired t test over these must agree with the test over the patients (Clark, 1973).
enum StandardTest {
  /// Returns whether two arms differ, with Bonferroni's correction.
  static func findsDifference(_ comparison: ArmComparison, testCount: Int) -> Bool {
    let level = 0.05 / Double(testCount)
    let arms = [comparison.arm, comparison.reference]
    let byModel = zip(arms[0].values(of: comparison.metric), arms[1].values(of: comparison.metric)).map(-)
    let foldCount = comparison.arm.source.foldCount
    let overlap = foldCount.map { 1 + Double($0) / Double($0 - 1) } ?? 1
    if byModel.count > 1, !isSignificant(byModel.mean ?? 0, strata: [byModel], factor: overlap, level: level) {
      return false
    }
    if foldCount != nil, comparison.testSet == nil { return true }

    let sets = arms.map { arm in arm.included.compactMap { arm.tested($0, scope: comparison.metric.scope) } }
    let classes = sets[0][0].outcomes.trueClasses
    let isAUROC = comparison.metric.quantity == .auroc
    let means = sets.map { models in
      let all = models.map { isAUROC ? placements($0.outcomes) : outcomes($0.outcomes) }
      return classes.indices.map { image in all.map { $0[image] }.mean ?? 0 }
    }
    let differences = zip(means[0], means[1]).map(-)
    guard isAUROC else { return mcNemar(differences, classes: classes, level: level) }
    let bySlide = grouped(differences, by: sets[0][0].outcomes.patients).compactMap(\.mean)
    // The placements of both classes contribute to the variance.
    guard bySlide.count == classes.count else {
      return isSignificant(bySlide.mean ?? 0, strata: [bySlide], factor: 4, level: level)
    }
    return isSignificant(differences.mean ?? 0, strata: grouped(differences, by: classes), level: level)
  }

  /// Returns whether edited images lower the accuracy by significantly more than the ten points that count as a
  /// reliance.
  static func findsReliance(of arm: ArmAnalysis) -> Bool {
    var drops: [Double] = []
    for result in arm.included.compactMap(\.result?.test) {
      guard let after = result.versions["swap"] ?? result.versions["exchange"] else { continue }
      let before = result.versions["swap control"]?.classes ?? after.images.map { result.predictedClasses[$0] }
      for (row, image) in after.images.enumerated() {
        let hits = [before[row], after.classes[row]].map { $0 == result.trueClasses[image] ? 1.0 : 0 }
        drops.append(hits[0] - hits[1])
      }
    }
    guard let drop = drops.mean, drop >= 0.1 else { return false }
    return isSignificant(drop - 0.1, strata: [drops], level: 0.05)
  }

  private static func outcomes(_ predictions: Outcomes) -> [Double] {
    zip(predictions.predictedClasses, predictions.trueClasses).map { $0 == $1 ? 1 : 0 }
  }

  /// Returns the fraction of the other class against which each image is ranked correctly.
  private static func placements(_ predictions: Outcomes) -> [Double] {
    let classes = predictions.trueClasses
    let margins = classes.enumerated().map {
      Double(predictions.logits[2 * $0 + $1] - predictions.logits[2 * $0 + 1 - $1])
    }
    let byClass = grouped(margins, by: classes)
    return zip(margins, classes).map { margin, own in byClass[1 - own].map { margin + $0 > 0 ? 1.0 : 0 }.mean ?? 0 }
  }

  private static func grouped(_ values: [Double], by keys: [Int]) -> [[Double]] {
    Dictionary(zip(keys, values.map { [$0] }), uniquingKeysWith: +).valuesInKeyOrder
  }

  private static func mcNemar(_ differences: [Double], classes: [Int], level: Double) -> Bool {
    let weighted = grouped(differences, by: classes).flatMap { members in members.map { $0 / Double(members.count) } }
    return abs(weighted.reduce(0, +)) > -NormalDistribution.quantile(level / 2)
      * weighted.reduce(0) { $0 + $1 * $1 }.squareRoot()
  }

  /// A t test whose variance is the sum of those of the means of some strata, times a factor.
  private static func isSignificant(_ difference: Double, strata: [[Double]], factor: Double = 1, level: Double) -> Bool
  {
    let parts = strata.map { values -> (variance: Double, degrees: Double) in
      let mean = values.mean ?? 0
      let degrees = Double(values.count - 1)
      return ((values.map { pow($0 - mean, 2) }.mean ?? 0) / degrees + 1e-12, degrees)
    }
    let variance = parts.reduce(0) { $0 + $1.variance }
    let degrees = variance * variance / parts.reduce(0) { $0 + $1.variance * $1.variance / $1.degrees }
    return abs(difference) > studentTQuantile(upperTail: level / 2, degreesOfFreedom: Int(degrees.rounded()))
      * (factor * variance).squareRoot()
  }
}
