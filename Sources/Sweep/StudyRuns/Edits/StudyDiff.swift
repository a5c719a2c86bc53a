import Datasets
import Documents
import Studies

/// Explains why a trial needs retraining, in terms of the fields of the study file and the changed images.
package struct StudyDiff {
  /// A trial, and the study file that planned it.
  package struct Revision {
    fileprivate let trial: Trial
    fileprivate let written: WrittenArm

    /// - Parameter file: `nil` if the study has no file that can be read.
    package init(_ trial: Trial, in file: StudyFile?) {
      self.trial = trial
      written = WrittenArm(trial.armID, in: file)
    }

    fileprivate var dataset: CustomDataset? { trial.experiment.source.customDataset }
  }

  /// Maps the `SettingChange.field` of each setting that names a file to its path in the study file.
  private static let fileFields = ["weights": "weights", "group": "data.group"]

  private let datasets: DatasetStore

  /// The descriptions of changed images by their old and new digests, since a comparison reads all pixels.
  private var imageChangeCache: [String: String] = [:]

  package init(datasets: DatasetStore) {
    self.datasets = datasets
  }

  /// Returns the changes that require retraining, such as `data.size ([32, 32], now [64, 64])`.
  package mutating func changes(from old: Revision, to new: Revision) -> [SettingChange] {
    var changes = new.trial.trainingChanges(since: old.trial)
    // If the seed has changed, `trainingChanges` reports nothing else.
    if old.trial.seed != new.trial.seed { changes += Self.editsExceptSeed(from: old, to: new) }
    let settings = ArmSetting.all.map(\.name)
    let edits = new.written.changes(of: settings, since: old.written)
    let hasOtherSpace = old.trial.searchStage != nil || old.trial.arm.searchSpace != new.trial.arm.searchSpace
    // Trials from different search spaces also differ in what they have drawn, which is not an edit.
    if edits.contains(where: \.changesSearchSpace) || (hasOtherSpace && !edits.isEmpty) {
      changes = changes.filter { !settings.contains($0.topLevelField) } + edits
    }
    if changes.contains(where: \.isDataset) {
      // Settings that neither file has, such as a default `batch_size`, have changed only because the data has.
      changes = changes.filter { change in
        let field = change.topLevelField
        return change.isDataset || old.written.value(atPath: field) != nil || new.written.value(atPath: field) != nil
      }
    }
    return changes.flatMap { $0.detail == .unknown ? details(of: $0, from: old, to: new) : [$0] }
  }

  /// Returns the YAML differences of a field or, if there are none, the changes of the files that it names.
  private mutating func details(of change: SettingChange, from old: Revision, to new: Revision) -> [SettingChange] {
    let field = Self.fileFields[change.field] ?? change.field
    let edits = new.written.changes(of: [field], since: old.written)
    guard edits.isEmpty else { return edits }
    if change.isDataset, let before = old.dataset, let after = new.dataset {
      return [SettingChange(field, .contents(imageChange(from: before, to: after)))]
    }
    if Self.fileFields[change.field] != nil, let name = new.written.value(atPath: field)?.text {
      return [SettingChange(field, .contents("the contents of \(name) have changed"))]
    }
    return [change]
  }

  /// Returns the fields that were edited along with the seed, ignoring splits and sampled values that follow from it.
  private static func editsExceptSeed(from old: Revision, to new: Revision) -> [SettingChange] {
    var reseeded = old.trial
    reseeded.seed = new.trial.seed
    reseeded.imageSeed = new.trial.imageSeed
    return new.trial.trainingChanges(since: reseeded).filter { change in
      old.written.value(atPath: change.topLevelField)?.flowText
        != new.written.value(atPath: change.topLevelField)?.flowText
    }
  }

  private mutating func imageChange(from old: CustomDataset, to new: CustomDataset) -> String {
    let key = old.fileDigest + new.fileDigest
    if let known = imageChangeCache[key] { return known }
    var text = "the images, labels, masks or splits in \(new.settings.name) have changed"
    // The old images may have been evicted from the cache.
    if let before = datasets.dataset(digest: old.fileDigest), let after = datasets.dataset(digest: new.fileDigest) {
      let differences = after.sets.differences(from: before.sets).joined(separator: "; ")
      text = differences.isEmpty ? "the names, patients or splits in \(new.settings.name) have changed" : differences
    }
    imageChangeCache[key] = text
    return text
  }
}
