import DatasetSources
import Datasets
import Documents
import Images
import Mitigations

extension Experiment {
  /// The minimum number of training masks per fold that a label needs. A label with fewer masks does not get the arms
  /// that use masks.
  static let minMaskCount = 5

  /// Reads an item of `experiments`: one experiment, or one for each of its `labels`.
  static func all(
    in field: DocumentField, inheriting study: DocumentFields, seed: UInt64, context: StudyFile.Context,
    usage: inout FieldUsage
  ) throws -> [Experiment] {
    var whole = try Experiment(withoutArms: field, inheriting: study, seed: seed, context: context)
    let own = try ownFields(of: field)
    let fields = own.inheriting(study)
    let labels = try own["data"]?.fields(known: DatasetSettingsParser.fields.names)["labels"]
    guard let labels, let dataset = whole.source.customDataset else {
      try whole.addArms(fields, context: context, usage: &usage)
      return [whole]
    }
    let all = try context.datasets.dataset(dataset.settingsAsRead, seed: seed, progress: context.datasets.report)
    let set = try LabelSet(
      labels, listing: dataset.settings.labelPolicy?.names ?? [], name: whole.name, among: all.labelSummaries,
      columns: all.summary.screening)
    // Other labels are not reported as shortcuts, since findings naturally occur together. The exception is a label
    // that the user has set as the `group`.
    let dismissed = all.labelSummaries.map(\.name).filter { name in
      let isLabel = (set.labels + set.omitted).contains(name) || !MultiLabel.isFinding(label: name)
      return isLabel && name != dataset.settings.group && all.summary.screening.hasColumn(named: name)
    }
    let begun = context.storedStudy?.experiments.filter { $0.baseName == whole.name }.map(\.source) ?? []
    let datasets = try set.labels.map { label in
      var settings = dataset.settings
      settings.label = label
      settings.positive = label
      // A label that is added later changes no earlier result.
      let earlier = begun.first { $0.label == label }?.customDataset?.settings.dismissedColumns
      settings.dismissedColumns += dismissed.filter { earlier?.contains($0) ?? true }
      let images = try all.applying(settings)
      var selected = CustomDataset(settings: settings, seed: seed, images: images)
      selected.labelSet = set
      selected.statedRegion = dataset.statedRegion
      return (label: label, dataset: selected, lacksMasks: images.lacksMasks)
    }
    guard let grouped = datasets.first(where: { !$0.dataset.lacksGroup })?.dataset else {
      throw labels.error(
        """
        the image property in `group` reveals none of these labels, so that no groups can be formed from it; remove \
        `group`
        """)
    }
    let added = datasets.filter { !begun.map(\.label).contains($0.label) }
    let predatesGroups = begun.contains { $0.labelSet?.group == nil }
    let newGroup = added.isEmpty || predatesGroups ? nil : LabelGroup(added, in: all)
    return try datasets.map { label, selected, lacksMasks in
      var dataset = selected
      dataset.labelSet?.group = begun.first { $0.label == label }?.labelSet?.group ?? newGroup
      var experiment = whole
      experiment.name = set.experimentName(of: label, among: all.labelSummaries.map(\.name))
      experiment.images = dataset.counts
      // The arms are parsed as if this label had masks and groups, so that each arm resolves to the same settings for
      // all labels. Arms that this label cannot train are removed afterwards.
      experiment.source = .custom(dataset.completed(withMasks: lacksMasks, groupsOf: grouped))
      try experiment.addArms(fields, context: context, usage: &usage)
      experiment.source = .custom(dataset)
      try experiment.omitArms(of: fields) { (lacksMasks && $0.usesMasks) || (dataset.lacksGroup && $0.usesGroups) }
      return experiment
    }
  }

  /// The reason why some arms are omitted for this experiment's label, as a phrase that follows the word "labels", such
  /// as `with fewer than 5 training masks`.
  var omissionReason: String {
    let masks = "with fewer than \(Self.minMaskCount) training masks"
    guard source.customDataset?.lacksGroup == true else { return masks }
    return "that the `group` does not reveal" + (source.format.backgroundClass == nil ? "" : ", or \(masks)")
  }

  private mutating func omitArms(of fields: DocumentFields, where isOmitted: (Arm) -> Bool) throws {
    let omitted = arms.filter(isOmitted).map(\.baseName).uniqued()
    omittedArms = omitted
    arms.removeAll(where: isOmitted)
    guard !arms.isEmpty else {
      throw fields.mapping.error("no arm can be trained for `\(name)`, a label \(omissionReason); add a baseline")
    }
    // If no arm uses masks, the swap test is skipped. Each label would need its own swapped images, so that the test
    // would take far longer than training all baselines.
    if evaluation.swapTest == .auto, !arms.contains(where: \.usesMasks) {
      evaluation.swapTest = .never
      evaluation.validatesSwaps = nil
    }
  }
}

extension CustomDataset {
  /// Whether `group` is set, but yields no groups for this label. That happens if `group` names a property of the
  /// images that is associated only with other labels.
  fileprivate var lacksGroup: Bool { settings.group != nil && format.groups == nil }

  /// Returns the dataset with a placeholder mask format if `addsMasks`, and with the groups of `other` if `lacksGroup`.
  fileprivate func completed(withMasks addsMasks: Bool, groupsOf other: CustomDataset) -> CustomDataset {
    var dataset = self
    if addsMasks, format.segments.isEmpty {
      dataset.format.segments = [Segment(value: 1, name: "object", region: .inside)]
    }
    if lacksGroup {
      dataset.format.groups = other.format.groups
      dataset.group = other.group
    }
    return dataset
  }
}

extension Arm {
  fileprivate var usesGroups: Bool {
    alternatives.flatMap(\.mitigations).contains {
      [.groups, .counterexamples].contains($0.requirement)
    }
  }

  fileprivate var usesMasks: Bool {
    alternatives.flatMap(\.mitigations).contains {
      $0.ignored == nil && ($0.type.requirement == .masks || $0.fill != nil)
    }
  }
}

extension PreparedDataset {
  /// Whether masks are specific to each label, and this label has fewer than `minMaskCount` training masks in some
  /// fold.
  fileprivate var lacksMasks: Bool {
    let count = foldCount ?? 1
    return sets.training.format.backgroundClass != nil
      && (0..<count).contains { sets.fold($0, of: count).training.hasMask.count { $0 } < Experiment.minMaskCount }
  }
}
