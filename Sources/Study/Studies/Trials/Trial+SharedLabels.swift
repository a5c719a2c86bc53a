import DatasetSources
import Datasets
import Images

extension Trial {
  /// The position of this trial's label among the `sharedLabels`; `nil` if it has a network of its own.
  package var sharedLabelIndex: Int? { settings.sharedLabels?.firstIndex { $0.name == experiment.source.label } }

  /// Whether an earlier label's trial usually trains the network.
  package var followsSharedNetwork: Bool {
    !hasDeferredValues && sharedLabelIndex != settings.sharedLabels?.firstIndex { !$0.isUnguided }
  }

  /// The trial as its network is trained. A shared network has the two logits of each label, one label after the other.
  /// Their softmax is the sigmoid of their difference.
  package var withAllOutputs: Trial {
    guard let labels = settings.sharedLabels, var dataset = experiment.source.customDataset else { return self }
    dataset.format.classes = labels.flatMap { MultiLabel.classes(of: $0.name) }
    var trial = self
    trial.experiment.source = .custom(dataset)
    return trial
  }

  /// Returns this trial for each of the `sharedLabels`, with its images.
  /// - Parameter dataset: the images of this trial.
  package func trialsOfSharedLabels(in dataset: PreparedDataset) throws -> [(trial: Trial, sets: ImageSets)] {
    guard let own = experiment.source.customDataset, let labels = settings.sharedLabels else { return [] }
    return try labels.map { label in
      var selection = own.settings
      selection.label = label.name
      selection.positive = label.name
      let images = try dataset.applying(selection)
      var other = CustomDataset(settings: selection, seed: own.seed, images: images)
      other.labelSet = own.labelSet
      other.statedRegion = own.statedRegion
      var trial = self
      trial.experiment.source = .custom(other)
      trial.experiment.images = (other.foldCounts?[fold ?? 0] ?? other.counts).limited(to: maxImagesPerSplit ?? .max)
      trial.settings.classWeights = label.classWeights
      if label.isUnguided { trial.settings.mitigations = [] }
      return (trial, ImageSets(images, ImageSets.Source(of: trial)))
    }
  }
}
