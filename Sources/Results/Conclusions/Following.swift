import Documents
import Evaluation
import Mitigations
import Statistics
import Studies
import TrialResults

/// The cues with the largest fractions of a model. They are shortcuts only if the user has named them, since a sign of
/// the class passes the same tests.
package struct Following: Encodable, Sendable, Equatable {
  private static let maxCount = 3

  package struct Item: Encodable, Sendable, Equatable {
    package let cue: String
    package let kind: Cue.Kind
    package let test: Reliance.Test

    /// Whether the edit shows reliance, whichever test decides.
    package let isShownByEdit: Bool

    /// What the edit does; `nil` without one.
    package let action: String?

    /// Whether the user has named the cue as a shortcut.
    package let isNamed: Bool

    let canBeIgnored: Bool
  }

  package let experiment: String
  package let arm: String

  /// Up to three large cues, with a followed one if there is any. Only a model that ignores cues can have none.
  package let cues: [Item]

  /// The number of further large cues.
  package let otherCount: Int

  /// Whether the model is trained to ignore what the user has named.
  package let isIgnoring: Bool

  package init(
    _ reliances: [Reliance], named: Ignored? = nil, isIgnoring: Bool = false, arm: String = "",
    in experiment: String = ""
  ) {
    let large = reliances.filter(\.isLarge)
    // Of the followed cues, the first one stays, then those that the user has named, and those that mislead.
    let followed = large.filter(\.isFollowed)
    let preferred = followed.prefix(1) + followed.filter { named?.contains($0.cue.name) == true }
    let kept = (preferred + followed.filter(\.isReversed) + large).map(\.cue.id).uniqued().prefix(Self.maxCount)
    let shown = large.filter { kept.contains($0.cue.id) }
    self.experiment = experiment
    self.arm = arm
    self.isIgnoring = isIgnoring
    otherCount = large.count - shown.count
    cues = shown.compactMap { reliance in
      let cue = reliance.cue
      return reliance.deciding.map {
        Item(
          cue: cue.name, kind: cue.kind, test: $0, isShownByEdit: reliance.edited?.isFollowed == true,
          action: cue.change?.action, isNamed: named?.contains(cue.name) == true, canBeIgnored: cue.canBeIgnored)
      }
    }
  }

  /// Whether the model is shown to follow a cue.
  package var isShown: Bool { cues.contains(where: \.test.isFollowed) }
}

extension ExperimentAnalysis {
  /// The largest cues of the chosen arm, and the columns and named cues that only the reference is shown to follow.
  package var followings: [Following] {
    guard let own = reliances[chosenArm.name], own.contains(where: { $0.deciding != nil }) else { return [] }
    let named = settings.ignored
    let isIgnoring = chosenArm.settings.ignored != nil
    let chosen = Following(own, named: named, isIgnoring: isIgnoring, arm: chosenArm.name, in: name)
    let overcome = reliances[mainReference.name, default: []].filter { reliance in
      reliance.isFollowed
        && (reliance.cue.change == nil || reliance.cue.name == screening.group
          || named?.contains(reliance.cue.name) == true)
        && !own.contains { $0.isFollowed && $0.cue.id == reliance.cue.id }
    }
    let reference = Following(overcome, named: named, arm: mainReference.name, in: name)
    return (isIgnoring ? [chosen, reference] : [reference, chosen]).filter { $0.isIgnoring || !$0.cues.isEmpty }
  }

  /// The cues that the reference or the chosen arm is shown to follow.
  package var followedCues: [Cue] {
    [mainReference, chosenArm].flatMap { reliances[$0.name] ?? [] }.filter(\.isFollowed).map(\.cue)
  }

  /// Whether the chosen arm follows a cue that goes with other classes in the study's own test images.
  var isMisledByCue: Bool {
    reliances[chosenArm.name, default: []].contains { $0.isFollowed && $0.isReversed }
  }
}

extension Experiment {
  /// Returns the metrics that show whether some arms resist what the user has named.
  func metricsOfIgnored(in arms: [ArmAnalysis]) -> [Metric] {
    let ofValues = [Metric(.misleading), Metric(.pasted)].filter(arms.haveValues).prefix(1)
    return ofValues
      + (ignored?.contains(Ignored.framingName) == true ? [Metric(.framingAccuracy)].filter(arms.haveValues) : [])
  }
}
