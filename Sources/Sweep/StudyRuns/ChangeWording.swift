import Datasets
import Documents
import Images
import Studies

/// Words the changes of a trial by the fields and values in two versions of its study file, and by its images.
package struct ChangeWording {
  /// A trial, and the study file that planned it.
  package struct Version {
    fileprivate let trial: Trial

    /// The arm, the experiment and the study as they are written, in the order in which their fields apply.
    private let scopes: [YAMLNode]

    /// - Parameter file: `nil` if the study has no file that can be read.
    package init(_ trial: Trial, in file: StudyFile?) {
      let study = file?.root.node
      let experiment = study?.value(of: "experiments")?.item(named: trial.experiment.name)
      let arm = (experiment?.value(of: "arms") ?? study?.value(of: "arms"))?.item(named: trial.arm.name)
      self.trial = trial
      scopes = [arm, experiment, study].compactMap(\.self)
    }

    fileprivate func value(of field: String) -> YAMLNode? {
      let path = field.split(separator: ".").map(String.init)
      return scopes.compactMap { scope in path.reduce(Optional(scope)) { $0?.value(of: $1) } }.first
    }
  }

  private let datasets: DatasetStore

  /// The descriptions of changed images by the digests before and after, since comparing them reads all pixels.
  private var imageChanges: [[String]: String] = [:]

  package init(datasets: DatasetStore) {
    self.datasets = datasets
  }

  /// Returns the changes that give a trial another model, such as `data.size ([32, 32], now [64, 64])`.
  package mutating func changes(from old: Version, to new: Version) -> [String] {
    let before = old.trial.experiment.source.customDataset
    let after = new.trial.experiment.source.customDataset
    var changes = new.trial.trainingChanges(since: old.trial)
    if old.trial.seed != new.trial.seed { changes += Self.editsBesideSeed(from: old, to: new) }
    // The numbers of images, and defaults such as that of `batch_size`, follow from `data`.
    let causes = changes.filter { change in
      let field = Self.field(of: change)
      return !changes.contains("data") || field == "data" || old.value(of: field) != nil || new.value(of: field) != nil
    }
    return causes.flatMap { change -> [String] in
      // A change that has its values already is the name of no field, and stays as it is.
      let field = change == "group" ? "data.group" : change
      let edits = Self.edits(of: field, from: old.value(of: field), to: new.value(of: field))
      guard edits.isEmpty else { return edits }
      if field == "data", let before, let after { return ["data (\(imageChange(from: before, to: after)))"] }
      guard ["weights", "data.group"].contains(field), let name = new.value(of: field)?.text else { return [change] }
      return ["\(field) (the contents of \(name) have changed)"]
    }
  }

  private static func field(of change: String) -> String {
    String(change.prefix { $0 != " " && $0 != "." })
  }

  /// Another seed changes splits and sampled values too, so that only the files show what else was edited.
  private static func editsBesideSeed(from old: Version, to new: Version) -> [String] {
    var reseeded = old.trial
    reseeded.seed = new.trial.seed
    reseeded.imageSeed = new.trial.imageSeed
    return new.trial.trainingChanges(since: reseeded).filter { change in
      old.value(of: field(of: change))?.flowText != new.value(of: field(of: change))?.flowText
    }
  }

  private static func edits(of field: String, from old: YAMLNode?, to new: YAMLNode?) -> [String] {
    if let oldFields = old?.fields, let newFields = new?.fields {
      return (oldFields + newFields).compactMap(\.name.text).uniqued().flatMap { name in
        edits(of: "\(field).\(name)", from: old?.value(of: name), to: new?.value(of: name))
      }
    }
    let texts = [old, new].map { $0?.flowText ?? "not set" }
    return texts[0] == texts[1] ? [] : ["\(field) (\(texts[0]), now \(texts[1]))"]
  }

  private mutating func imageChange(from old: CustomDataset, to new: CustomDataset) -> String {
    let digests = [old.fileDigest, new.fileDigest]
    if let known = imageChanges[digests] { return known }
    // The earlier images may have left the cache.
    let images = digests.compactMap { datasets.dataset(digest: $0)?.sets }
    let differences = images.count == 2 ? images[1].differences(from: images[0]) : []
    let subject = images.count == 2 ? "names, patients or splits" : "images, labels, masks or splits"
    let text =
      differences.isEmpty ? "the \(subject) in \(new.settings.name) have changed" : differences.joined(separator: "; ")
    imageChanges[digests] = text
    return text
  }
}

extension YAMLNode {
  fileprivate func value(of field: String) -> YAMLNode? {
    fields?.first { $0.name.text == field }?.value
  }

  /// Returns the item of a list with a name, or else the one from which a sweep has derived that name.
  fileprivate func item(named name: String) -> YAMLNode? {
    let items = (list ?? []).map { (name: $0.value(of: "name")?.text ?? "", node: $0) }
    return items.filter { name.hasPrefix($0.name) }.max { $0.name.count < $1.name.count }?.node
  }
}
