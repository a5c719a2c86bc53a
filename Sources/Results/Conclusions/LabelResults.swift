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

  /// A significant difference of an arm from the reference, in the mean over the labels for which both have all their
  /// models.
  package struct MeanDifference: Codable, Sendable, Equatable {
    package let arm: String
    package let reference: String
    package let metric: Metric
    package let labelCount: Int
    package let difference: Estimate
  }

  /// The name of the latest external test set; `nil` for the study's own test images.
  package let testSet: String?

  package let rows: [Row]

  /// The means over the labels, for the arms that have results for all labels that any arm has.
  package let means: [Cell]

  /// The means are corrected like two more labels, by Bonferroni's method.
  package let meanDifferences: [MeanDifference]

  /// - Parameters:
  ///   - experiments: those of the labels, at least one.
  ///   - comparesArms: false while trials are pending.
  init(_ experiments: [ExperimentAnalysis], comparesArms: Bool) {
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
      guard arms.count == tested.count else { return nil }
      let patients = Self.patients(of: arms)
      return cell(first.name) { metric in
        ModelScores.averaging(arms.map { $0.scores(of: metric) }, patients: patients)?.mean()
      }
    }
    let others = comparesArms ? tested.flatMap { $0.dropFirst().map(\.name) }.uniqued() : []
    let testCount = others.count * (experiments.count + metrics.count)
    meanDifferences = others.flatMap { name in
      metrics.compactMap { metric in
        let comparisons = zip(experiments, armsByLabel).compactMap { experiment, arms -> ArmComparison? in
          guard let arm = arms[named: name], let reference = arms[named: tested[0][0].name] else { return nil }
          return ArmComparison(arm, with: reference, by: metric, in: experiment.settings, among: testCount)
        }
        return Self.significantMean(of: comparisons)
      }
    }
  }

  /// - Parameter all: one per label, of the same arms by the same metric.
  private static func significantMean(of all: [ArmComparison]) -> MeanDifference? {
    // A mean in the place of a lost model would hide how much the models scatter.
    let replicates = all.map { comparison in
      [comparison.arm, comparison.reference].map { Set($0.scores(of: comparison.metric).byReplicate.keys) }
    }
    let complete = replicates.max { $0.joined().count < $1.joined().count }
    let comparisons = zip(all, replicates).filter { $1 == complete }.map(\.0)
    let areLossesUnequal = all.contains {
      $0.arm.hasLostManyMoreModels(than: $0.reference) || $0.reference.hasLostManyMoreModels(than: $0.arm)
    }
    guard let first = comparisons.first, comparisons.count > 1, comparisons.allSatisfy(\.describesArms),
      !areLossesUnequal
    else { return nil }
    let patients = patients(of: comparisons.map(\.reference))
    let scores = [comparisons.map(\.arm), comparisons.map(\.reference)].compactMap { arms in
      ModelScores.averaging(arms.map { $0.scores(of: first.metric) }, patients: patients)
    }
    guard let test = PooledDifference(scores[0], minus: scores[1], isMatched: comparisons.allSatisfy(\.isMatched)),
      test.modelVariance != nil, test.p * Double(first.familySize) < GroupComparison.significanceLevel
    else { return nil }
    return MeanDifference(
      arm: first.arm.name, reference: first.reference.name, metric: first.metric, labelCount: comparisons.count,
      difference: test.difference)
  }

  /// Returns the number among all labels of each label's patients, who are matched by name, or by their first image.
  private static func patients(of arms: [ArmAnalysis]) -> [[Int]] {
    var numbers: [String: Int] = [:]
    return arms.map { arm in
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
  }
}
