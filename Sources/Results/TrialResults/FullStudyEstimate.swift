import Studies

extension Study {
  /// The estimated time that one worker would need for the full study, extrapolated from the results of a subset.
  ///
  /// Assumes that the mean durations of each arm's trials are proportional to the number of images.
  ///
  /// Trials with the same frozen layers share the cached outputs of those layers. The shortest `featureSeconds` in an
  /// arm is assumed to be the time to read the cache, which every trial needs. Any time beyond that is assumed to be
  /// the time to compute the outputs, which is needed only once.
  /// - Returns: `nil` if an arm has no tested model.
  package func fullStudySeconds(from records: [TrialRecord]) -> Double? {
    var seconds = 0.0
    for (experiment, fullExperiment) in zip(experiments, fullExperiments) {
      // Final trials take longer than those of their search, which are not tested.
      let groups = experiment.arms.flatMap {
        [
          ($0, false, fullExperiment.searchTrialCount(of: $0)),
          ($0, true, fullExperiment.finalTrialCount(of: $0.alternatives)),
        ]
      }
      for (arm, isFinal, trialCount) in groups where trialCount > 0 {
        let results = records.filter {
          $0.state == .done && $0.trial.experiment.name == experiment.name && $0.trial.armName == arm.name
            && $0.trial.isFinal == isFinal
        }.compactMap(\.result)
        guard !results.isEmpty else { return nil }
        let counts = experiment.images
        let fullCounts = fullExperiment.images

        func mean(_ value: (TrialResult) -> Double) -> Double { results.map(value).mean ?? 0 }

        let trainingSeconds = mean(\.trainingSeconds) * Double(fullCounts.training) / Double(counts.training)
        // Slow attribution methods are computed for a fixed number of test images, or for all if there are fewer.
        let slowMethodSeconds = mean { $0.slowMethodSeconds ?? 0 }
        let maxSlowImages = experiment.evaluation.slowMethodImages * experiment.source.format.classes.count
        let slowMethodScale =
          maxSlowImages > 0 ? Double(min(maxSlowImages, fullCounts.test)) / Double(min(maxSlowImages, counts.test)) : 1

        func evaluatedImageCount(_ counts: ImageCounts) -> Double {
          Double(arm.alternatives[0].epochs * counts.validation + counts.test)
        }

        let evaluationSeconds =
          (mean(\.evaluationSeconds) - slowMethodSeconds) * evaluatedImageCount(fullCounts)
          / evaluatedImageCount(counts)
        seconds +=
          (trainingSeconds + evaluationSeconds + slowMethodSeconds * slowMethodScale)
          * Double(trialCount)

        let featureSeconds = results.map { $0.featureSeconds ?? 0 }
        let readingSeconds = featureSeconds.min() ?? 0
        let computingSeconds = featureSeconds.reduce(0) { $0 + $1 - readingSeconds }
        seconds +=
          (readingSeconds * Double(trialCount) + computingSeconds) * Double(fullCounts.total)
          / Double(counts.total)
      }
    }
    return seconds
  }
}

extension ImageCounts {
  fileprivate var total: Int { training + validation + test }
}
