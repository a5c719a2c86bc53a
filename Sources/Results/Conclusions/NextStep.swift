import Foundation
import Studies
import TrialResults

/// An action that a conclusion recommends.
package enum NextStep: Codable, Sendable, Equatable {
  case resume
  case retry
  case trainMoreModels(perArm: Int)

  /// The training of the winners of searches with several seeds.
  case addFinalTrials
  case runFullStudy
  case testExternally

  /// A test on images in which a property that reveals a class in the study's own does not.
  case testWithout(property: String)

  /// A search for what tells the test images from the training and validation images.
  case compareSplits

  case checkImages

  /// A search for the learning rate, since the training loss has not fallen at this one.
  case changeLearningRate(from: Double)

  /// The training or pretraining of an arm's frozen layers.
  case replaceRandomLayers(arm: String)

  case useOwnImages

  /// The use of the chosen model.
  case predict, export

  /// The use of the arm that is better on an external test set.
  case predictInstead(arm: String)

  /// The use of the arm that relies on something, for readers who know that it is a true sign of the class.
  case keep(arm: String, despite: ShortcutTest)

  /// The training of an arm that is adjusted for a column.
  case adjust(column: String, isGroup: Bool)

  /// The training of an arm against the background.
  case addMitigation

  /// A look at the regions, which may miss the objects.
  case correctRegions

  /// The marking of objects that are too small to be found, so that the swap test can paste them.
  case markObjects

  /// Training with images in which the shortcut misleads.
  case addCounterexamples

  /// Training with images like those of an external test set, on which the model fails.
  case trainOnExternalImages
}

extension Evidence {
  /// Returns the main step, and at most one about a shortcut or the winner of a search.
  package func nextSteps(after mainResult: MainResult) -> [NextStep] {
    let main = mainStep(after: mainResult)
    switch (main, stepAboutShortcut(after: mainResult)) {
    // The column explains the errors, so that the labels need no check.
    case (.checkImages, let step?) where followedColumn != nil: return [step]
    case (_, let step?): return [main, step]
    case (.changeLearningRate, _), (.replaceRandomLayers, _): return [main]
    case (.checkImages, _), (.compareSplits, _), (.resume, _), (.trainOnExternalImages, _), (.predictInstead, _):
      return [main]
    case _ where !experiment.settings.isSearch || choice == nil: return [main]
    case (.retry, _): return [main, .export]
    default: return Set(experiment.arms.map(\.settings.baseName)).count > 1 ? [main, .export] : [.export, main]
    }
  }

  private func mainStep(after mainResult: MainResult) -> NextStep {
    let modelCounts = verdict.rows.compactMap { row -> Int? in
      switch row.outcome {
      case .undecided(.modelsPerArm(let count)), .undecided(.allFolds(let count)): row.comparison.isAhead ? count : nil
      default: nil
      }
    }
    let neededModelCount = modelCounts.min() ?? 0
    let needsMoreModels = neededModelCount > experiment.settings.comparedTrials.count
    let bestArm = contradiction.flatMap { experiment.arms[named: $0.arm] } ?? chosenArm
    return switch mainResult {
    case .unfinished: .resume
    case _ where counts.failed > 0: .retry
    case _ where !externalLosses(of: bestArm).isEmpty: .trainOnExternalImages
    case _ where accuracies?.hasFallen == true: .compareSplits
    case .allExcluded, .guessing: stepAboutTraining ?? .checkImages
    case .noValues, .worseThanGuessing: .checkImages
    case .notCompared where verdict.reference.included.isEmpty: .checkImages
    case _ where verdict.isExternal && !isAboveChance(bestArm): .checkImages
    case .contradicted(let better): .predictInstead(arm: better.arm)
    case .unmitigated where hasMitigation: experiment.source.hasMasks ? .addCounterexamples : .correctRegions
    case .possibleImprovement where needsMoreModels, .unproven where needsMoreModels:
      study.subset?.trialsPerArm == nil ? .trainMoreModels(perArm: neededModelCount) : .runFullStudy
    case _ where needsFinalTrials && !verdict.isExternal: .addFinalTrials
    case _ where experiment.source.customDataset == nil: .useOwnImages
    case _ where verdict.isExternal: .predict
    default: revealingProperty.map { .testWithout(property: $0.property) } ?? .testExternally
    }
  }

  /// The step if the models have failed because of their settings; `nil` if the images may be the cause.
  private var stepAboutTraining: NextStep? {
    if experiment.settings.freezesRandomWeights(chosenArm.settings) { return .replaceRandomLayers(arm: chosenArm.name) }
    let trained = chosenArm.records.filter { $0.state == .done }
    let stalled = trained.filter(\.hasStalled)
    return 2 * stalled.count > trained.count ? .changeLearningRate(from: stalled[0].trial.arm.learningRate) : nil
  }

  /// Whether a winner may owe its result to its seed. In a cross-validation, further seeds would be as optimistic.
  private var needsFinalTrials: Bool {
    experiment.settings.finalTrials == nil && experiment.source.foldCount == nil
      && experiment.arms.contains { $0.winner?.members.first?.trial.arm.isDeterministic == false }
  }

  var hasMitigation: Bool {
    experiment.settings.alternatives.contains { !$0.mitigationsExceptLogitOffsets.isEmpty }
  }

  private func isAboveChance(_ arm: ArmAnalysis) -> Bool {
    guard let (measure, chance) = verdict.chanceLevel else { return true }
    return verdict.results(of: arm).mean(of: measure) ?? 1 > chance
  }

  private func stepAboutShortcut(after mainResult: MainResult) -> NextStep? {
    // An external test set shows by itself whether the mitigation was right.
    if let won = choice?.wonComparison, let test = won.decidingTest, test == .swap || test == shortcuts.first?.test {
      return verdict.isExternal ? nil : .keep(arm: won.defaultArm.arm, despite: test)
    }
    if let followed = columns.first(where: { $0.isFollowed && $0.column.canBeAdjustedFor }),
      !experiment.arms.contains(where: { $0.settings.alwaysUsesGroups(of: experiment.source.format) }),
      !hasCounterexamples
    {
      return .adjust(column: followed.column.name, isGroup: experiment.screening.group == followed.column.name)
    }
    if isDecidedBySwap, !hasMitigation { return .addMitigation }
    if swapObstacle == .noObjects, !verdict.isExternal, revealingProperty == nil { return .markObjects }
    guard case .unmitigated = mainResult, !experiment.source.hasMasks else { return nil }
    return .addCounterexamples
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
