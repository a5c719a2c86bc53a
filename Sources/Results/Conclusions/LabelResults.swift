import Documents
import Statistics
import Studies
import TrialResults

/// The AUROC and the average precision of each label and arm of a multi-label experiment, and their means.
package struct LabelResults: Codable, Sendable, Equatable {
  package struct Cell: Codable, Sendable, Equatable {
    package let arm: String
    package let auroc: Estimate
    package let averagePrecision: Estimate
  }

  package struct Row: Codable, Sendable, Equatable {
    package let label: String
    package let experiment: String

    /// The number of test images with the label.
    package let positiveCount: Int

    /// The arms that have results, the reference first.
    package let arms: [Cell]
  }

  /// The name of the latest external test set; `nil` for the study's own test images.
  package let testSet: String?

  package let rows: [Row]

  /// The means over the labels, for the arms that have results for all labels that any arm has.
  package let means: [Cell]

  /// - Parameter experiments: those of the labels, at least one.
  init(_ experiments: [ExperimentAnalysis]) {
    let names = experiments.flatMap(\.testSets).map(\.name)
    let testSet = experiments[0].mainReference.testSets.external.map(\.name).last(where: names.contains)
    let metrics = [.auroc, .averagePrecision].map { Metric($0, scope: testSet == nil ? [] : .external) }
    func cell(_ arm: String, _ estimate: (Metric) -> Estimate?) -> Cell? {
      let estimates = metrics.compactMap(estimate)
      return estimates.count == 2 ? Cell(arm: arm, auroc: estimates[0], averagePrecision: estimates[1]) : nil
    }
    let armsByLabel = experiments.map { experiment in
      let all = (experiment.testSets.first { $0.name == testSet }?.arms ?? []).filter { $0.mean(of: metrics[0]) != nil }
      let reference = experiment.mainReference.name
      return all.filter { $0.name == reference } + all.filter { $0.name != reference }
    }
    self.testSet = testSet
    rows = zip(experiments, armsByLabel).map { experiment, arms in
      let positives = arms.first?.confusion()?.counts[experiment.source.format.positiveClass].reduce(0, +) ?? 0
      return Row(
        label: experiment.source.label ?? experiment.name, experiment: experiment.name,
        positiveCount: Int(positives.rounded()), arms: arms.compactMap { cell($0.name, $0.estimate) })
    }
    let tested = armsByLabel.filter { !$0.isEmpty }
    means = (tested.first ?? []).compactMap { first in
      let arms = tested.compactMap { $0[named: first.name] }
      return arms.count < tested.count ? nil : cell(first.name) { Self.mean(of: $0, over: arms) }
    }
  }

  /// Each label numbers its patients in its own way. They are matched by their first image, or by their name.
  private static func mean(of metric: Metric, over arms: [ArmAnalysis]) -> Estimate? {
    var numbers: [String: Int] = [:]
    let patients = arms.map { arm in
      var keys: [Int: String] = [:]
      for set in arm.included.uniqued(by: \.trial.fold).compactMap({ arm.tested($0) }) {
        let names = Dictionary(zip(set.images.files, set.images.patientNames).filter { !$1.isEmpty }) { $1 }
        for (patient, file) in zip(set.patients, set.files) {
          keys[patient] = names[file] ?? min(keys[patient] ?? file, file)
        }
      }
      for key in keys.valuesInKeyOrder where numbers[key] == nil {
        numbers[key] = numbers.count
      }
      // Numbers that no test patient has are without influence.
      return (0...(keys.keys.max() ?? 0)).map { keys[$0].flatMap { numbers[$0] } ?? 0 }
    }
    return ModelScores.mean(of: arms.map { $0.scores(of: metric) }, patients: patients)
  }
}
