/// The sample size that each experiment had when its first result arrived. The report discloses later additions, since
/// p-values do not account for them.
package struct AnalysisPlan: Codable, Sendable, Equatable {
  package struct SampleSize: Codable, Sendable, Equatable {
    package let trialsPerArm: Int
    package let finalTrials: Int?
  }

  /// The sample sizes, by experiment name.
  private var criteria: [String: SampleSize] = [:]

  /// Creates the plan of a study without results. It ignores any `subset`, which does not change what is planned.
  package init(_ study: Study) {
    for experiment in study.fullExperiments {
      criteria[experiment.name] = SampleSize(trialsPerArm: experiment.trialsPerArm, finalTrials: experiment.finalTrials)
    }
  }

  /// Returns the plan of the grown study, in which the experiments with results keep their sample sizes.
  package func updated(to study: Study, experimentsWithResults names: Set<String>) -> AnalysisPlan {
    var plan = AnalysisPlan(study)
    plan.criteria.merge(criteria.filter { names.contains($0.key) }) { _, earlier in earlier }
    return plan
  }

  package func sampleSize(of experiment: String) -> SampleSize? {
    criteria[experiment]
  }
}
