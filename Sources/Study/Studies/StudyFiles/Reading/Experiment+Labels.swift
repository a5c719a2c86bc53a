import DatasetSources
import Datasets
import Documents
import Images
import Mitigations

extension Experiment {
  /// The number of masks among the training images of each fold from which a label gets the arms that use them.
  static let minMaskCount = 5

  /// Reads an item of `experiments`: one experiment or, once the images are known, one for each of its `labels`.
  /// - Parameter context: provides the image and weight files; `nil` to parse the study file without reading them.
  static func all(
    in field: DocumentField, inheriting study: DocumentFields, seed: UInt64, context: StudyFile.Context?,
    usage: inout FieldUsage
  ) throws -> [Experiment] {
    var whole = try Experiment(withoutArms: field, inheriting: study, seed: seed, context: context)
    let own = try ownFields(of: field)
    let fields = own.inheriting(study)
    let labels = try own["data"]?.fields(known: DatasetSettings.fields.names)["labels"]
    guard let labels, let context, let dataset = whole.source.customDataset else {
      _ = try labels.map(LabelSet.names)
      try whole.addArms(fields, context: context, usage: &usage)
      return [whole]
    }
    let all = try context.datasets.dataset(dataset.settings, seed: seed, progress: context.datasets.report)
    let set = try LabelSet(labels, name: whole.name, among: all.labelSummaries)
    // Findings occur together, and are no shortcuts of each other unless one is made the group.
    let dismissed = all.labelSummaries.map(\.name).filter { name in
      let isLabel = (set.labels + set.omitted).contains(name) || !MultiLabel.isFinding(label: name)
      return isLabel && name != dataset.settings.group && all.summary.screening.hasColumn(named: name)
    }
    return try set.labels.map { label in
      var settings = dataset.settings
      settings.label = label
      settings.positive = label
      settings.dismissedColumns += dismissed
      let images = try all.applying(settings)
      var selected = CustomDataset(settings: settings, seed: seed, images: images)
      selected.labelSet = set
      selected.subject = dataset.subject
      var experiment = whole
      experiment.name = set.experimentName(of: label, among: all.labelSummaries.map(\.name))
      experiment.images = selected.counts
      try experiment.addArms(fields, for: selected, lacksMasks: images.lacksMasks, context: context, usage: &usage)
      return experiment
    }
  }

  private mutating func addArms(
    _ fields: DocumentFields, for dataset: CustomDataset, lacksMasks: Bool, context: StudyFile.Context,
    usage: inout FieldUsage
  ) throws {
    // The arms are read as for the labels that have masks, so that each means the same for all.
    var masked = dataset
    if lacksMasks, dataset.format.segments.isEmpty {
      masked.format.segments = [Segment(value: 1, name: "object", region: .inside)]
    }
    source = .custom(masked)
    try addArms(fields, context: context, usage: &usage)
    source = .custom(dataset)
    let guided = arms.filter(\.usesMasks)
    if lacksMasks, !guided.isEmpty {
      omittedArms = guided.map(\.baseName).uniqued()
      arms.removeAll(where: \.usesMasks)
    }
    guard !arms.isEmpty else {
      throw fields.mapping.error(
        "`\(name)` has fewer than \(Self.minMaskCount) training masks, which all arms need; add a baseline")
    }
    // The images of the swap test differ by label, so that it would take far longer than all baselines together.
    if evaluation.swapTest == .auto, !arms.contains(where: \.usesMasks) { evaluation.swapTest = .never }
  }
}

extension Arm {
  fileprivate var usesMasks: Bool {
    alternatives.flatMap(\.mitigations).contains { $0.implementation.requirement == .masks || $0.fill != nil }
  }
}

extension PreparedDataset {
  /// Whether labels have masks of their own, and this one has too few.
  fileprivate var lacksMasks: Bool {
    let count = foldCount ?? 1
    return sets.training.format.backgroundClass != nil
      && (0..<count).contains { sets.fold($0, of: count).training.hasMask.count { $0 } < Experiment.minMaskCount }
  }
}
