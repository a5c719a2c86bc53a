import Foundation
import Statistics

/// What the hypothesis tests of one comparison decide about an arm.
package enum TestDecision: Codable, Sendable, Equatable {
  /// The arm is significantly better or worse, after the correction for multiple comparisons.
  case better, worse

  /// The whole confidence interval is within the study's margin.
  case equivalent

  case undecided(need: Need)

  var isDecided: Bool { if case .undecided = self { false } else { true } }

  /// The additional data that would decide a comparison. Numbers are estimates for a power of 80 %.
  package enum Need: Codable, Sendable, Equatable {
    /// The arms have no values that can be compared.
    case values

    case remainingTrials
    case plannedComparison
    case fewerExclusions
    case fewerEmptyHeatmaps
    case modelsPerArm(count: Int)

    /// Test images on which the winner of a search was not chosen.
    case externalTest

    /// More models with the settings that have won a search. More trials would try other settings.
    case studyOfWinner

    /// A model for each of this many folds.
    case allFolds(count: Int)

    case testPatients(count: Int)

    /// This many times the data, for training and for testing.
    case moreData(factor: Int)
  }
}

extension ArmComparison {
  /// - Parameter margin: see `Study.equivalenceMargin`.
  package func outcome(margin: Double) -> TestDecision {
    guard let test else { return .undecided(need: .values) }
    guard arm.counts.pending + reference.counts.pending == 0 else { return .undecided(need: .remainingTrials) }
    guard !isOptimistic else { return .undecided(need: .externalTest) }
    if isSignificant {
      // Harm counts even if exclusions may have caused it.
      if dependsOnEmptyMaps { return .undecided(need: .fewerEmptyHeatmaps) }
      guard isAhead else { return .worse }
      return dependsOnExclusions ? .undecided(need: .fewerExclusions) : .better
    }
    if let interval = effect?.estimate.interval, describesArms, -margin < interval.lower, interval.upper < margin {
      let count = Self.minTestImageCount(margin: margin)
      let tested = pooled?.effectivePatientCount ?? experiment.images.test
      if tested > 0, tested < count {
        return .undecided(need: .testPatients(count: count * (pooled?.patientCount ?? tested) / tested))
      }
      // The models that are left say nothing about those that were lost.
      return arm.hasLostManyMoreModels(than: reference) ? .undecided(need: .fewerExclusions) : .equivalent
    }
    guard role != .unplanned else { return .undecided(need: .plannedComparison) }
    let needed =
      switch test {
      case .models(let means, let ranks): need(means, modelCount: ranks.sampleSize, margin: margin)
      case .pooled(let difference): need(difference, margin: margin)
      }
    if case .modelsPerArm = needed, experiment.finalTrials == nil, (arm.winner ?? reference.winner) != nil {
      return .undecided(need: .studyOfWinner)
    }
    return .undecided(need: needed)
  }

  /// Returns the number of test images, or of effective patients, on which a test can show equivalence.
  ///
  /// All seeds share these images. If none of n images tells two arms apart, up to 3 in n others still may (the rule of
  /// three).
  package static func minTestImageCount(margin: Double) -> Int {
    Int(exactly: (3 / margin).rounded()) ?? .max
  }

  private static let z = -NormalDistribution.quantile(GroupComparison.significanceLevel / 2)
  private static let zOfPower = NormalDistribution.quantile(0.8)

  /// The number of models that each arm needs. With fewer models, the scatter of an arm is too uncertain.
  private static let minModelCount = 5

  /// The variance at which the difference, if it is true, would be significant or be within the margin.
  private func decisiveVariance(margin: Double) -> Double {
    let size = abs(gain)
    let correctedZ = -NormalDistribution.quantile(GroupComparison.significanceLevel / 2 / Double(familySize))
    let standardError = max(size / (correctedZ + Self.zOfPower), (margin - size) / (Self.z + Self.zOfPower))
    return standardError * standardError
  }

  private func need(_ means: PooledDifference, modelCount count: Int, margin: Double) -> TestDecision.Need {
    // With fewer models, even the most extreme result is not significant. 50 are always enough.
    let minCount =
      (1...50).first { count in
        let p = smallestPossibleP((count, count), isMatched: isMatched) ?? 0
        return p * Double(familySize) < GroupComparison.significanceLevel
      } ?? 50
    let estimate = Double(count) * means.variance / decisiveVariance(margin: margin)
    return .modelsPerArm(count: max(roundedUp(estimate), minCount, count + 1))
  }

  private func need(_ difference: PooledDifference, margin: Double) -> TestDecision.Need {
    let foldCount = experiment.source.foldCount
    let count = difference.unitCount
    if let foldCount, count < foldCount { return .allFolds(count: foldCount) }
    // A single unit has a variance only if further models would be identical.
    guard let modelVariance = difference.modelVariance, foldCount != nil || count == 1 || count >= Self.minModelCount
    else {
      return .modelsPerArm(count: Self.minModelCount)
    }
    let patientVariance = difference.patientVariance
    // The result was not decisive, so a smaller variance is needed in any case.
    let target = min(decisiveVariance(margin: margin), 0.8 * difference.variance)
    // More of one kind suffices only if the other leaves enough room.
    let room = 0.7 * target
    if foldCount == nil, count > 1, patientVariance < room {
      return .modelsPerArm(count: roundedUp(Double(count) * modelVariance / (target - patientVariance)))
    }
    if foldCount == nil || metric.scope.contains(.external), modelVariance < room {
      return .testPatients(
        count: roundedUp(Double(difference.patientCount) * patientVariance / (target - modelVariance)))
    }
    return .moreData(factor: roundedUp(difference.variance / target))
  }
}

/// Rounds up to an integer with two significant digits, of at most a million.
private func roundedUp(_ value: Double) -> Int {
  guard value > 1 else { return 1 }
  let limited = min(value, 1e6)
  let unit = pow(10, max(log10(limited).rounded(.down) - 1, 0))
  return Int((limited / unit).rounded(.up) * unit)
}
