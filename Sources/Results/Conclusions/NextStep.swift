import Datasets
import Foundation
import Studies
import TrialResults

/// The action that follows from the leading finding.
package enum NextStep: Encodable, Sendable, Equatable {
  case resume
  case retry
  case checkImages

  /// A search for the learning rate, since the training loss has not fallen at this one.
  case changeLearningRate(from: Double)

  /// The training of an arm that is adjusted for a column.
  case adjust(column: String, isGroup: Bool)

  /// The training of an arm against a region.
  case addMitigation

  /// Training with images in which the shortcut misleads, or from the source on which the model fails.
  case addCounterexamples

  /// More seeds, by the field `trials_per_arm` or `final_trials`.
  case trainMoreModels(field: String, count: Int)

  case useOwnImages
  case testExternally

  /// The use of a model. `arm` is `nil` for the chosen one.
  case predict(arm: String?)

  init(after finding: Finding, in task: TaskAnalysis) {
    switch finding {
    case .incomplete: self = .resume
    case .chance where finding.needsMoreTestImages, .confounded: self = .testExternally
    case .noModels, .chance:
      let trained = task.experiments.flatMap(\.chosenArm.records).filter { $0.state == .done }
      let stalled = trained.filter(\.hasStalled)
      self =
        2 * stalled.count > trained.count ? .changeLearningRate(from: stalled[0].trial.arm.learningRate) : .checkImages
    case .shortcut(let shortcut):
      let isChosenAffected = task.experiments.contains {
        $0.name == shortcut.experiment && shortcut.arms.contains($0.chosenArm.name)
      }
      self = (isChosenAffected ? Self.step(against: shortcut, in: task) : nil) ?? Self.usualStep(in: task)
    case .generalizationGap(let gap):
      self = gap.testSet == nil ? .checkImages : task.betterArm.map(NextStep.predict) ?? .addCounterexamples
    case .comparison, .result: self = Self.usualStep(in: task)
    }
  }

  /// Returns the mitigation to try; `nil` if an arm has it already, or if there is none.
  private static func step(against shortcut: Shortcut, in task: TaskAnalysis) -> NextStep? {
    guard let experiment = task.experiments.first(where: { $0.name == shortcut.experiment }) else { return nil }
    let arms = experiment.settings.alternatives
    guard let column = experiment.screening.columns.first(where: { $0.name == shortcut.column }) else {
      return arms.allSatisfy(\.mitigationsExceptLogitOffsets.isEmpty) ? .addMitigation : nil
    }
    // Only the user knows whether a property, such as color, is a true sign.
    guard column.canBeAdjustedFor, column.kind != .property,
      !arms.contains(where: { $0.alwaysUsesGroups(of: experiment.source.format) })
    else { return nil }
    return .adjust(column: column.name, isGroup: shortcut.metric != nil)
  }

  private static func usualStep(in task: TaskAnalysis) -> NextStep {
    let experiment = task.experiments[0]
    let leading = task.leadingComparison
    // Repeating a fold does not make it count twice, so that more seeds would hardly help a cross-validation.
    if leading?.verdict == .undecided(.fewModels), experiment.source.foldCount == nil {
      let (field, count) = experiment.settings.comparedTrials
      let lacksFinalTrials = experiment.settings.finalTrials == nil && experiment.arms.contains { $0.winner != nil }
      return lacksFinalTrials
        ? .trainMoreModels(field: "final_trials", count: 10) : .trainMoreModels(field: field, count: max(2 * count, 10))
    }
    guard experiment.source.customDataset != nil else { return .useOwnImages }
    guard task.testSet.name != nil else { return .testExternally }
    return .predict(arm: task.betterArm)
  }
}

extension TaskAnalysis {
  /// The arm that beats the chosen one most clearly on the latest test set; `nil` if none is shown to.
  fileprivate var betterArm: String? {
    verdicts.filter {
      ($0.verdict == .better && isChosen($0.reference.name)) || ($0.verdict == .worse && isChosen($0.arm.name))
    }
    .max { abs($0.gain) < abs($1.gain) }.map { $0.gain > 0 ? $0.arm.name : $0.reference.name }
  }
}

extension TrialRecord {
  /// Whether gradient descent has ended within a tenth of its first training loss, or of the loss of guessing.
  fileprivate var hasStalled: Bool {
    guard !trial.arm.isLinearProbe, let losses = result?.epochs.map(\.trainingLoss), let last = losses.last else {
      return false
    }
    // The mean of the first epoch may be far above guessing if the rate is too high, and far below if epochs are long.
    let guessing = log(Double(trial.experiment.source.format.classes.count))
    let isPlain = trial.arm.classificationLoss == .crossEntropy && trial.arm.mitigations.isEmpty
    return (isPlain && last > 0.9 * guessing) || (losses.count > 1 && last > 0.9 * losses[0])
  }
}
