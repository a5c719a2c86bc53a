import Statistics
import Studies
import TrialResults

/// A drop in the chosen arm's performance, either from the validation images to the study's own test images, or from
/// the study's own test images to an external test set.
package struct GeneralizationGap: Encodable, Sendable, Equatable {
  package let experiment: String
  package let arm: String

  /// The name of the external test set; `nil` for a drop from the validation images.
  package let testSet: String?

  package let metric: Metric
  package let drop: Drop

  /// Returns at most one gap per test set, the latest test set first. A gap is returned only if its drop exceeds
  /// `Drop.tolerance`, whether significantly or not.
  package static func all(in experiment: ExperimentAnalysis) -> [GeneralizationGap] {
    let arm = experiment.chosenArm
    let source = experiment.source
    guard !source.hasMisleadingTestImages else { return [] }
    return experiment.testSets.reversed().compactMap { set in
      // The test images of volumes include slices that show nothing of interest. The validation accuracy is therefore
      // compared with the test accuracy per patient, and not per slice.
      let own = source.format.hasVolumes ? set.accuracy : Metric(.balancedAccuracy)
      // Both AUROC and accuracy are checked on an external test set, since a model may still rank the images of another
      // hospital well although its threshold no longer fits.
      let all = (set.name == nil ? [own] : [set.overall, set.accuracy]).compactMap { metric in
        let tested = set.arms[named: arm.name] ?? arm
        let validation = arm.validationAccuracy(testCount: experiment.searchedCount(with: arm.settings))
        let (before, after) =
          set.name == nil ? (validation, arm.scores(of: metric)) : results(of: arm, and: tested, by: metric)
        return Drop(from: before, to: after.mean(testCount: source.labelCount)).map {
          GeneralizationGap(experiment: experiment.name, arm: arm.name, testSet: set.name, metric: metric, drop: $0)
        }
      }
      return all.first(where: \.drop.isLarge) ?? all.first(where: \.drop.isUndecided)
    }
  }

  /// Returns an arm's results on the study's own test images and on an external test set. Only the classes that occur
  /// in both sets count, since classes differ in difficulty.
  private static func results(of own: ArmAnalysis, and external: ArmAnalysis, by metric: Metric) -> (
    Estimate?, ModelScores
  ) {
    let classes = [own, external].map { arm in
      Set(arm.included.flatMap { arm.tested($0)?.outcomes.trueClasses ?? [] })
    }
    func scores(of arm: ArmAnalysis, by metric: Metric) -> ModelScores {
      guard !classes[0].isEmpty, classes[0] != classes[1] else { return arm.scores(of: metric) }
      return arm.table.scores(of: arm.included, by: metric) { test in
        test.subset(
          (0..<test.outcomes.count).filter { row in classes.allSatisfy { $0.contains(test.outcomes.trueClasses[row]) } }
        )
      }
    }
    // If the study's own patients have one image each, no per-patient metric exists, and the per-image metric is used.
    let before = [metric.scope.subtracting(.external), []].lazy.compactMap {
      scores(of: own, by: Metric(metric.quantity, scope: $0)).mean()
    }
    return (before.first, scores(of: external, by: metric))
  }
}
