import Datasets
import Documents

/// The rule for edits of a study file: a study can only grow.
///
/// An edit may add trials, final trials, arms, experiments, the swap test and concepts, and may change `max_time`. The
/// studies are compared as they were resolved, so that spelling out a default or moving a file is no change, but
/// replacing an image is one.
package struct StudyGrowth {
  /// A field that has changed in a way that the rule forbids.
  package struct Violation {
    package enum Kind {
      /// The value is different, because the field or a default has changed.
      case value

      /// The images, labels, masks or splits are different.
      case dataset(old: Experiment, new: Experiment)

      /// What has happened, for a change that the text of the field need not show.
      case described(String)
    }

    package let field: String
    package let kind: Kind

    /// The names of the experiment and the arm that have the field, before and after the edit. They are empty for the
    /// fields of the study, and the arm is empty for those of an experiment.
    package let owner: (old: ArmID, new: ArmID)
  }

  /// The forbidden changes; empty if the study is the same, or has only grown.
  package private(set) var violations: [Violation] = []

  /// The owner of the fields that are being compared.
  private var owner = (old: ArmID(experiment: "", arm: ""), new: ArmID(experiment: "", arm: ""))

  package init(from old: Study, to new: Study) {
    require("name", old.name == new.name)
    require("question", old.question == new.question)
    require("seed", old.seed == new.seed)
    require("equivalence_margin", old.equivalenceMargin == new.equivalenceMargin)
    require("external", old.external.map(\.withoutOptions) == new.external.map(\.withoutOptions))
    require("instruction_set", old.instructionSet == new.instructionSet)
    require("device", old.device == new.device)
    compareSubsets(of: old, new)
    requireAll(old.experiments.map(\.name), in: new.experiments.map(\.name), of: "experiments")
    for experiment in old.fullExperiments {
      guard let grown = new.fullExperiments.first(where: { $0.name == experiment.name }) else { continue }
      owner = (ArmID(experiment: experiment.name, arm: ""), ArmID(experiment: grown.name, arm: ""))
      compare(experiment, grown)
      compareComparisons(of: (old, experiment), (new, grown))
      for arm in experiment.arms {
        if let successor = grown.successor(of: arm) { compare(arm, successor) }
      }
    }
  }

  private mutating func require(_ field: String, _ isAllowed: Bool, else kind: Violation.Kind = .value) {
    if !isAllowed { violations.append(Violation(field: field, kind: kind, owner: owner)) }
  }

  /// Requires that the items of a list remain, in their order.
  private mutating func requireAll(_ old: [String], in new: [String], of field: String) {
    if let missing = old.first(where: { !new.contains($0) }) {
      require(field, false, else: .described("`\(missing)` is missing"))
    } else {
      require(field, new.filter(old.contains) == old, else: .described("their order has changed"))
    }
  }

  private mutating func compareSubsets(of old: Study, _ new: Study) {
    // A smaller limit cuts off no trials if the study has fewer anyway.
    let planned = old.experiments.map { max($0.trialsPerArm, $0.finalTrials ?? 0) }.max() ?? 0
    let hasAllTrials = new.subset?.trialsPerArm ?? .max >= planned
    let texts = [old, new].map { $0.subset?.description ?? "the full study" }
    require(
      "subset", hasAllTrials && old.subset?.imagesPerSplit == new.subset?.imagesPerSplit,
      else: .described("\(texts[0]), now \(texts[1])"))
  }

  private mutating func compare(_ old: Experiment, _ new: Experiment) {
    if let before = old.source.customDataset, let after = new.source.customDataset {
      require("data", before.hasSameImages(as: after), else: .dataset(old: old, new: new))
      require("data.region", before.region == after.region)
      require("data.not_shortcuts", before.settings.dismissedColumns == after.settings.dismissedColumns)
    } else {
      for field in Experiment.sourceFields.names { require(field, old.source == new.source) }
      require("images", old.images == new.images)
    }
    // Version 4 stored Float32 for a study that asked for bfloat16, but had no arm that gains from it.
    require(
      "precision", old.usedPrecision == new.usedPrecision || old.precision == .bfloat16 && new.precision == .bfloat16)
    require("trials_per_arm", old.trialsPerArm <= new.trialsPerArm)
    require("final_trials", old.finalTrials ?? 0 <= new.finalTrials ?? 0)
    require("min_validation_accuracy", old.minValidationAccuracy == new.minValidationAccuracy)
    require("min_selection_accuracy", old.minSelectionAccuracy == new.minSelectionAccuracy)
    var evaluation = new.evaluation
    evaluation.swapTest = old.evaluation.swapTest
    evaluation.validatesSwaps = old.evaluation.validatesSwaps
    // Stored models take the new tests when the run ends.
    if new.findsConcepts { evaluation.skipsConcepts = old.evaluation.skipsConcepts }
    require("evaluation", old.evaluation == evaluation && (new.runsSwapTest || !old.runsSwapTest))
    requireAll(old.arms.map(new.nameOfSuccessor), in: new.arms.map(\.name), of: "arms")
  }

  /// Requires that the existing arms are compared as before. New arms are compared by the same metrics, since the
  /// first metric decides all verdicts of an experiment.
  private mutating func compareComparisons(
    of old: (study: Study, experiment: Experiment), _ new: (study: Study, experiment: Experiment)
  ) {
    let names = Dictionary(
      uniqueKeysWithValues: old.experiment.arms.map { ($0.name, new.experiment.nameOfSuccessor($0)) })
    let published = [old.study, new.study].map { $0.published.filter { $0.experiment == old.experiment.name } }
    require(
      "published",
      published[0] == published[1].filter { names[$0.reference.arm] != nil && names[$0.treatment.arm] != nil })
    guard old.experiment.arms.count > 1, names.values.allSatisfy(new.experiment.arms.map(\.name).contains) else {
      return
    }
    let before = old.study.plannedComparisons.filter { $0.experiment == old.experiment.name }.map {
      PlannedComparison(
        experiment: $0.experiment, metric: $0.metric, reference: names[$0.reference, default: ""],
        arm: names[$0.arm, default: ""])
    }
    let after = new.study.plannedComparisons.filter { $0.experiment == new.experiment.name }
    let ofOldArms = after.filter { names.values.contains($0.reference) && names.values.contains($0.arm) }
    let references = [before, after].map { planned in
      new.experiment.arms.first { $0.name == planned.first?.reference }?.baseName
    }
    let areUnchanged =
      ofOldArms == before && after.map(\.metric).uniqued() == before.map(\.metric).uniqued()
      && references[0] == references[1]
    guard old.study.comparisons.isEmpty, new.study.comparisons.isEmpty else {
      // Default comparisons are also made on further test sets, so that no list of comparisons can replace them.
      return require("comparisons", areUnchanged && old.study.comparisons.isEmpty == new.study.comparisons.isEmpty)
    }
    let reference = old.experiment.arms[0].name
    require("arms", areUnchanged, else: .described("the arms would no longer be compared with `\(reference)`"))
  }

  private mutating func compare(_ old: Arm, _ new: Arm) {
    owner.old.arm = old.name
    owner.new.arm = new.name
    let stored = old.alternatives[0].weights
    for setting in new.settings(differingFrom: old) {
      guard setting == "weights", let file = new.alternatives[0].weights, file.path == stored?.path else {
        // The field `model` may name the weights.
        for field in setting == "weights" ? [setting, "model"] : [setting] { require(field, false) }
        continue
      }
      let part = file.digest == stored?.digest ? "classes" : "contents"
      require(setting, false, else: .described("the \(part) of \(file.title) have changed"))
    }
  }
}

extension Experiment {
  /// Returns the arm that continues an arm of the stored study; `nil` if there is none. An arm gets a longer name if
  /// one of its settings becomes a list of values.
  fileprivate func successor(of old: Arm) -> Arm? {
    arms.first { $0.name == old.name }
      ?? arms.first { $0.baseName == old.baseName && $0.settings(differingFrom: old).isEmpty }
  }

  fileprivate func nameOfSuccessor(_ old: Arm) -> String {
    (successor(of: old) ?? old).name
  }
}

extension Arm {
  /// Returns the names of the settings whose values or distributions differ, wherever the files of weights are.
  fileprivate func settings(differingFrom other: Arm) -> [String] {
    var arms = [self, other]
    for index in arms.indices { arms[index].updateAlternatives { $0.weights?.path = "" } }
    return ArmSetting.all.filter { setting in
      alternatives.count != other.alternatives.count
        || !alternatives.indices.allSatisfy { arms[0].hasSame(setting, as: arms[1], inAlternative: $0) }
    }.map(\.name)
  }
}

extension CustomDataset {
  /// Returns whether both have the same images, classes, splits and groups, wherever their files are.
  fileprivate func hasSameImages(as other: CustomDataset) -> Bool {
    digest == other.digest && format == other.format && foldCounts == other.foldCounts
      && group?.digest == other.group?.digest
  }
}

extension ExternalDataset {
  /// The test set without what the options of a run have set.
  fileprivate var withoutOptions: ExternalDataset {
    var dataset = self
    dataset.skipsDamagedFiles = false
    return dataset
  }
}
