import Statistics
import Studies
import TrialResults

/// The rules that keep `predict` and `export` from taking a model that may be far worse without the user's word.
extension ExperimentAnalysis {
  /// Returns the arms from which the model may be chosen.
  ///
  /// If the user has named shortcuts, these are the arms that ignore some, whatever they cost, unless the reference
  /// resists those better, and an arm of the center that is shown to resist them. Otherwise, an arm must make up for
  /// its `cost` where a shortcut misleads.
  func candidates(margin: Double) -> [ArmAnalysis] {
    let active = arms.filter { arm in
      !settings.isRetired(arm.settings) && !arm.included.isEmpty
        && (isBestOfList(arm) || arm.settings.baseName == mainReference.settings.baseName)
    }
    func verdicts(on arm: ArmAnalysis, by metrics: [Metric]) -> [Verdict] {
      let own = metrics.contains(testSets[0].metric) ? [verdict(on: arm)].compactMap(\.self) : []
      return own + comparisons(of: arm, by: metrics).decided(margin: margin, isFinished: true).map(\.verdict)
    }
    let ignoring = active.filter { arm in
      guard arm.settings.ignored != nil else { return false }
      let all = verdicts(on: arm, by: settings.metricsOfIgnored(in: arms))
      return all.contains(.better) || !all.contains(.worse)
    }
    guard ignoring.isEmpty else {
      return ignoring
        + active.filter {
          $0.settings.seesOnlyCenter && verdicts(on: $0, by: settings.metricsOfIgnored(in: arms)).contains(.better)
        }
    }
    let gains = worstCaseMetrics + (settings.evaluation.metric == .score ? [] : [selectionMetric])
    return active.filter {
      $0.settings.ignored == nil && (cost(of: $0) == nil || verdicts(on: $0, by: gains).contains(.better))
    }
  }

  /// Returns the comparison in which an arm is significantly worse than the reference on the study's own unedited test
  /// images; `nil` if there is none. It is not corrected for other tests, and needs no masks, since the reference is
  /// the safe side.
  package func cost(of arm: ArmAnalysis) -> ArmComparison? {
    comparisons(of: arm, by: [testSets[0].overall, testSets[0].accuracy])
      .filter { $0.gain < 0 && $0.test?.p ?? 1 < significanceLevel }.min { $0.gain < $1.gain }
  }

  private func comparisons(of arm: ArmAnalysis, by metrics: [Metric]) -> [ArmComparison] {
    guard arm.name != mainReference.name else { return [] }
    return metrics.uniqued().map { ArmComparison([(arm, mainReference)], by: $0, experiment: name, role: .choice) }
  }

  /// Returns the comparisons on external test sets that the chosen arm has lost: by a verdict, or as a trained model.
  func externalDefeats(margin: Double) -> [ArmComparison] {
    guard source.stampedClass == nil else { return [] }
    let ofModels = testSets.dropFirst().flatMap { set in
      set.arms.filter { $0.isSelected && $0.name != chosenArm.name }.compactMap { arm in
        set.arms[named: chosenArm.name].map {
          ArmComparison([(arm, $0)], by: set.metric, experiment: name, role: .choice)
        }
      }
    }
    let decided = ofModels.decided(
      margin: margin, otherCount: ofModels.count * (source.labelCount - 1), isFinished: true)
    return (testSets.dropFirst().flatMap(verdicts) + decided).filter { $0.outcome?.loser.name == chosenArm.name }
  }
}

extension TaskAnalysis {
  /// The comparisons on external test sets that a chosen arm has lost, the clearest first. The user must then name an
  /// arm. The choice does not change, since the external images may share a shortcut.
  package var objections: [ArmComparison] {
    let ofMeans = verdicts.filter { comparison in
      hasLabels && comparison.testSet != nil
        && 2 * experiments.count { $0.chosenArm.name == comparison.outcome?.loser.name } > experiments.count
    }
    return (ofMeans + experiments.flatMap(\.defeats)).sorted { abs($0.gain) > abs($1.gain) }
  }
}
