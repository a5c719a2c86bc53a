import Datasets
import Mitigations
import Studies
import TrialResults

/// The action that follows from the leading finding.
package enum NextStep: Encodable, Sendable, Equatable {
  case resume
  case retry

  /// Run the study again, which adds its `MissingTest`s.
  case completeTests

  case checkImages

  /// Change one of the settings that can keep the models from learning; at least one.
  case changeSettings([SuspectSetting])

  /// Train an arm with a mitigation that keeps the model from relying on an image region.
  case addMitigation

  /// Train an arm that ignores those of some cues that are artifacts, which only the user knows.
  case ignore([String])

  /// Mark what the classes are about, since the center may contain shortcuts as well.
  case makeMasks

  /// Add training images in which the shortcut indicates a wrong class, or images from the source on which the model
  /// fails.
  case addCounterexamples

  /// Train with more seeds, by setting the study file's `field` (`trials_per_arm` or `final_trials`) to `count`.
  case trainMoreModels(field: String, count: Int)

  case useOwnImages
  case testExternally

  /// Use a model for predictions. `arm` names the arm to use, or is `nil` for the chosen arm.
  case predict(arm: String?)

  init(after finding: Finding, in task: TaskAnalysis) {
    switch finding {
    case .incomplete: self = .resume
    case .chance where finding.needsMoreTestImages, .confounded: self = .testExternally
    // The training has worked. The external test set is too small to show anything, or else of another kind.
    case .chance
    where task.testSet.name != nil
      && task.experiments.contains(where: { $0.isAboveChance($0.chosenArm.name, on: $0.testSets[0]) }):
      let mayHoldUp = task.experiments.contains { label in
        task.testSet(of: label).map { label.mayHoldUp(label.chosenArm.name, on: $0) } == true
      }
      self = mayHoldUp ? .testExternally : .addCounterexamples
    case .noModels, .chance:
      let suspects = SuspectSetting.all(of: task.experiments.flatMap(\.chosenArm.records))
      self = suspects.isEmpty ? .checkImages : .changeSettings(suspects)
    case .shortcut(let shortcut) where shortcut.isBorder(in: task.source): self = .makeMasks
    case .shortcut(let shortcut):
      let lacksMitigation = task.experiments.contains {
        $0.name == shortcut.experiment && shortcut.arms.contains($0.chosenArm.name)
          && $0.settings.alternatives.allSatisfy(\.mitigationsExceptLogitOffsets.isEmpty)
      }
      self = lacksMitigation ? .addMitigation : Self.usualStep(in: task)
    case .follows(let following):
      // Once the user has named the artifacts, the other cues are probably signs of the class.
      let isOpen = task.experiments.contains {
        $0.name == following.experiment && $0.chosenArm.name == following.arm && $0.settings.ignored == nil
      }
      let names = following.cues.filter(\.canBeIgnored).flatMap { Ignored([$0.cue])?.names ?? [] }
      self = isOpen && !names.isEmpty ? .ignore(names) : Self.usualStep(in: task)
    case .generalizationGap(let gap):
      self = gap.testSet == nil ? .checkImages : task.betterArm.map(NextStep.predict) ?? .addCounterexamples
    case .comparison, .result: self = Self.usualStep(in: task)
    }
  }

  private static func usualStep(in task: TaskAnalysis) -> NextStep {
    let experiment = task.experiments[0]
    let leading = task.leadingComparison
    // More seeds are not suggested for a cross-validation, since its test counts each fold once, however often the fold
    // is repeated.
    if leading?.verdict == .undecided(.fewModels), leading?.gainsFromSeeds == true, experiment.source.foldCount == nil {
      let (field, count) = experiment.settings.comparedTrials
      let lacksFinalTrials = experiment.settings.finalTrials == nil && experiment.arms.contains { $0.winner != nil }
      return lacksFinalTrials
        ? .trainMoreModels(field: "final_trials", count: 10) : .trainMoreModels(field: field, count: max(2 * count, 10))
    }
    guard experiment.source.customDataset != nil else { return .useOwnImages }
    guard task.testSet.name != nil, task.testSet.chance != nil else { return .testExternally }
    return .predict(arm: task.betterArm ?? (task.objections.isEmpty ? nil : experiment.chosenArm.name))
  }
}

extension TaskAnalysis {
  /// The name of the arm that is significantly better than the chosen arm and than chance on the latest test set;
  /// `nil` if there is none. Of several such arms, the one with the largest lead is returned.
  fileprivate var betterArm: String? {
    objections.filter { $0.testSet == testSet.name }.compactMap(\.outcome?.winner.name).first(where: hasLearned)
  }
}
