import Datasets
import Documents
import Files
import Statistics
import Studies
import TrialResults

/// A warning about a custom dataset, with the experiments that use the dataset.
package struct DataWarning: Sendable, Equatable {
  package var experiments: [String]
  package var warning: DatasetWarning

  /// Whether the text only says how the dataset was read, as `DatasetSummary.grouping` does.
  package var isNotice: Bool

  package init(experiments: [String], warning: DatasetWarning, isNotice: Bool = false) {
    self.experiments = experiments
    self.warning = warning
    self.isNotice = isNotice
  }
}

extension [DatasetRecord] {
  /// The warnings about the images, without duplicates. Evidence of a leak comes first.
  package var warnings: [DataWarning] {
    var all: [DataWarning] = []
    for dataset in self {
      let notices = [dataset.unusableFiles.summary, dataset.grouping.map { "\($0)" }].compactMap(\.self).map {
        DatasetWarning($0)
      }
      for warning in dataset.setupWarnings + notices + dataset.warnings {
        if let index = all.firstIndex(where: { $0.warning == warning }) {
          all[index].experiments.append(dataset.experiment)
        } else {
          all.append(
            DataWarning(experiments: [dataset.experiment], warning: warning, isNotice: notices.contains(warning)))
        }
      }
    }
    return all.filter { $0.warning.topic == .leak } + all.filter { $0.warning.topic != .leak }
  }
}

extension Study {
  /// Returns the lines about the datasets that are printed before a run. More than three notes are replaced by a line
  /// that counts them.
  /// - Parameter file: the path of the study file, or `nil` if it is unknown.
  package func lines(forNotes warnings: [DataWarning], in file: String?) -> [String] {
    let minor = warnings.filter { !$0.isNotice }
    let notes: [String]
    if minor.count > 3 {
      let skipsFiles = experiments.contains { $0.source.customDataset?.settings.skipsDamagedFiles == true }
      let command = "heatsweep check \(file?.shellWord ?? "STUDY")" + (skipsFiles ? " --skip-damaged" : "")
      notes = ["\(minor.count) notes on the dataset are on the page that this writes: \(command)"]
    } else {
      notes = minor.map(text)
    }
    return warnings.filter(\.isNotice).map(text) + notes
  }

  /// Returns the text of a warning, with the names of its experiments unless it applies to all experiments of the
  /// study.
  package func text(_ dataWarning: DataWarning) -> String {
    let text = dataWarning.warning.text
    return dataWarning.experiments.count < experiments.count ? text.attributed(to: dataWarning.experiments) : text
  }

  /// A warning if the study has too few trials for any planned comparison to reach significance. Subsets get no
  /// warning.
  package var statisticalPowerWarning: String? {
    guard subset == nil else { return nil }
    let compared = experiments.filter { experiment in
      plannedComparisons.contains { $0.experiment == experiment.name }
        && !experiment.alternatives.allSatisfy(\.isDeterministic)
    }
    let custom = compared.filter { $0.source.customDataset != nil }
    if let experiment = custom.first(where: { $0.comparedTrials.count < 3 && $0.source.foldCount == nil }) {
      let trials = experiment.comparedTrials.count.counted("trial")
      return "\(trials) per arm cannot show the variance between models. Set `\(experiment.comparedTrials.field): 5`."
    }
    // Without a custom dataset, arms are compared over their models only, and the number of models limits how small a
    // p-value can be.
    guard custom.isEmpty, !compared.isEmpty else { return nil }
    // By default, each pair of arms has one verdict.
    let planned =
      comparisons.isEmpty ? plannedComparisons.uniqued { [$0.experiment, $0.arm, $0.reference] } : plannedComparisons

    func isEnough(_ trialsPerArm: (Experiment) -> Int) -> Bool {
      planned.contains { comparison in
        guard let experiment = experiments.first(where: { $0.name == comparison.experiment }),
          let arm = experiment.arms.first(where: { $0.name == comparison.arm }),
          let reference = experiment.arms.first(where: { $0.name == comparison.reference })
        else { return true }
        let count = trialsPerArm(experiment)
        let smallestP =
          smallestPossibleP((count, count), isMatched: experiment.finalTrials != nil || arm.isMatched(with: reference))
          ?? 0
        // Holm's correction multiplies the smallest p-value by the number of comparisons.
        return smallestP * Double(planned.count) < significanceLevel
      }
    }

    guard !isEnough(\.comparedTrials.count) else { return nil }
    // 50 trials are always enough.
    let needed = (1...50).first { count in isEnough { _ in count } } ?? 50
    let kind = comparisons.isEmpty ? "default" : "planned"
    let needs = planned.count == 1 ? "a comparison needs" : "\(planned.count) \(kind) comparisons need"
    let alternative = planned.count == 1 ? "" : " or list fewer in `comparisons`"
    let trials = (experiments.map(\.comparedTrials.count).max() ?? 0).counted("trial")
    return "\(trials) per arm cannot reach significance: \(needs) at least \(needed). "
      + "Set `\(compared[0].comparedTrials.field): \(needed)`\(alternative)."
  }
}
