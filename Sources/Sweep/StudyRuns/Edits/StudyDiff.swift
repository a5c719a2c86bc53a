import Datasets
import Documents
import Studies

/// Explains why a trial needs retraining, in terms of the fields of the study file and the changed images.
package struct StudyDiff {
  /// A trial, and the study file that planned it.
  package struct Revision {
    fileprivate let trial: Trial

    /// The YAML mappings of the arm, the experiment and the study, in the order of precedence.
    private let scopes: [YAMLNode]

    /// - Parameter file: `nil` if the study has no file that can be read.
    package init(_ trial: Trial, in file: StudyFile?) {
      let study = file?.root.node
      let experiment = study?.value(of: "experiments")?.item(named: trial.experiment.name)
      let arm = (experiment?.value(of: "arms") ?? study?.value(of: "arms"))?.item(named: trial.arm.name)
      self.trial = trial
      scopes = [arm, experiment, study].compactMap(\.self)
    }

    fileprivate var dataset: CustomDataset? { trial.experiment.source.customDataset }

    fileprivate func value(atPath dottedPath: String) -> YAMLNode? {
      let path = dottedPath.split(separator: ".").map(String.init)
      return scopes.compactMap { scope in path.reduce(Optional(scope)) { $0?.value(of: $1) } }.first
    }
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
    if changes.contains(where: \.isDataset) {
      // Settings that neither file has, such as a default `batch_size`, have changed only because the data has.
      changes = changes.filter { change in
        let field = change.topLevelField
        return change.isDataset || old.value(atPath: field) != nil || new.value(atPath: field) != nil
      }
    }
    return changes.flatMap { $0.detail == .unknown ? details(of: $0, from: old, to: new) : [$0] }
  }

  /// Returns the YAML differences of a field or, if there are none, the changes of the files that it names.
  private mutating func details(of change: SettingChange, from old: Revision, to new: Revision) -> [SettingChange] {
    let field = Self.fileFields[change.field] ?? change.field
    let edits = Self.yamlDifferences(of: field, from: old.value(atPath: field), to: new.value(atPath: field))
    guard edits.isEmpty else { return edits }
    if change.isDataset, let before = old.dataset, let after = new.dataset {
      return [SettingChange(field, .contents(imageChange(from: before, to: after)))]
    }
    if Self.fileFields[change.field] != nil, let name = new.value(atPath: field)?.text {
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
      old.value(atPath: change.topLevelField)?.flowText != new.value(atPath: change.topLevelField)?.flowText
    }
  }

  private static func yamlDifferences(of field: String, from old: YAMLNode?, to new: YAMLNode?) -> [SettingChange] {
    if let oldFields = old?.fields, let newFields = new?.fields {
      return (oldFields + newFields).compactMap(\.name.text).uniqued().flatMap { name in
        yamlDifferences(of: "\(field).\(name)", from: old?.value(of: name), to: new?.value(of: name))
      }
    }
    guard old?.flowText != new?.flowText else { return [] }
    return [SettingChange(field, .values(old: old?.flowText ?? "not set", new: new?.flowText ?? "not set"))]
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
    if old.isFromVersion1 { text += ", or heatsweep 1.0 has prepared them in another way" }
    imageChangeCache[key] = text
    return text
  }
}

extension YAMLNode {
  fileprivate func value(of field: String) -> YAMLNode? {
    fields?.first { $0.name.text == field }?.value
  }

  /// Returns the list item whose `name` is the longest prefix of `name`: grid search appends values to the names.
  /// A wrong match only affects the wording of a message.
  fileprivate func item(named name: String) -> YAMLNode? {
    let items = (list ?? []).map { (name: $0.value(of: "name")?.text ?? "", node: $0) }
    return items.filter { name.hasPrefix($0.name) }.max { $0.name.count < $1.name.count }?.node
  }
}
