import Datasets
import Mitigations

/// The labels that were added to a study together. They train one network wherever their arm allows it.
package struct LabelGroup: Codable, Sendable, Equatable {
  let labels: [String]

  /// Those with too few masks, whose maps no loss guides.
  let unmasked: [String]

  /// The fewest training images that a label has in a fold, and the most in the first fold. Defaults follow these, so
  /// that all labels have the same.
  let trainingCounts: ClosedRange<Int>

  /// The number of images with any label.
  package let imageCount: Int

  /// - Precondition: there is a label.
  init(_ members: [(label: String, dataset: CustomDataset, lacksMasks: Bool)], in all: PreparedDataset) {
    let datasets = members.map(\.dataset)
    let fewest = datasets.flatMap { $0.foldCounts ?? [$0.counts] }.map(\.training).min() ?? 0
    labels = members.map(\.label)
    unmasked = members.filter(\.lacksMasks).map(\.label)
    trainingCounts = fewest...datasets.map(\.counts.training).reduce(fewest, max)
    imageCount = all.sets.imageCount + all.sets.omitted.count
  }
}

/// One of the labels that train a network together.
package struct SharedLabel: Codable, Sendable, Equatable {
  package let name: String
  package let classWeights: ClassWeights

  /// Whether the label is left out of the arm's mitigations, and so has no trial in it.
  let isUnguided: Bool
}

extension Experiment {
  /// The name from which seeds are derived. Labels that may share a network need the same seeds.
  package var seedName: String { source.labelSet?.group == nil ? name : baseName }
}

extension TrainingSettings {
  /// The first mitigation that needs a network per label; `nil` if all only guide class activation maps.
  package var mitigationOfOneLabel: MitigationSettings? {
    mitigations.first { !$0.type.usesActivationMaps || !$0.type.effects.isEmpty || $0.ignored != nil }
  }
}

extension Study {
  /// A sentence for each arm that trains one network for several labels, or that would if it could.
  package var labelNetworkNotes: [String] {
    experiments.flatMap { experiment -> [String] in
      guard let count = experiment.source.labelSet?.group?.labels.count, count > 1 else { return [] }
      return experiment.namedAlternatives.filter { $0.settings.trainableLayers != .head }.map { arm, settings in
        let subject = "The arm \(arm.baseName.isEmpty ? arm.name : arm.baseName) of \(experiment.baseName) trains"
        if settings.sharedLabels != nil, arm.search.isAdaptive {
          return "\(subject) a network of all labels once per label, since its Bayesian search differs between labels."
        }
        guard settings.sharedLabels == nil else { return "\(subject) one network for \(count) labels." }
        let cause = settings.mitigationOfOneLabel?.type.name ?? "balance: oversample"
        return "\(subject) a network per label, since `\(cause)` differs between labels."
      }
    }.uniqued()
  }
}
