import Autodiff
import Datasets
import Images
import Networks
import Studies
import TrialResults

/// The labels that train one network, and the images that have any of them.
///
/// Nothing here depends on the label of the trial, so that the trial of any label trains the same network.
struct SharedLabels {
  struct Label {
    let trial: Trial
    let preparation: ModelPreparation
    let validator: Validator

    /// For each split, the index among the joined images of each image of this label.
    let rows: [DatasetSplit: [Int]]

    var images: TrialImages { preparation.trialImages }
  }

  let all: [Label]

  /// The training and validation images of all labels, each once, without classes or masks.
  let images: TrialImages

  init(of trial: Trial, in dataset: PreparedDataset, pretrained weights: PretrainedWeights?, like own: StoredFeatures)
    throws
  {
    // The position of an image's pixels is the same for all labels. Copies have one position, and a row each.
    var positions: [DatasetSplit: [Int]] = [:]
    var rowsOfCopies: [DatasetSplit: [Int: [Int]]] = [:]
    all = try trial.trialsOfSharedLabels(in: dataset).map { trial, sets in
      let images = TrialImages(sets)
      var rows: [DatasetSplit: [Int]] = [:]
      for split in [DatasetSplit.training, .validation] {
        var unused = rowsOfCopies[split, default: [:]].mapValues { $0[...] }
        let own = images.sets[split]
        rows[split] = (0..<own.count).map { own.valueRange(of: $0).lowerBound * own.format.bits / 8 }.map { position in
          if let row = unused[position]?.popFirst() { return row }
          let row = positions[split, default: []].count
          positions[split, default: []].append(position)
          rowsOfCopies[split, default: [:]][position, default: []].append(row)
          return row
        }
      }
      let features = StoredFeatures(of: images.sets, cache: own.cache, progress: own.progress)
      var validator = Validator(of: trial, images: images, pretrained: weights, features: features)
      validator.measuresRobustness = validator.measuresRobustness && trial.settings.validatesEachEpoch
      let preparation = try ModelPreparation(trial, images: images, pretrained: weights, features: features)
      return Label(trial: trial, preparation: preparation, validator: validator, rows: rows)
    }
    let format = all[0].images.training.format
    let joined = DatasetSplit.allCases.map { split in
      ImageDataset(format: format, file: dataset.file, metadata: SplitMetadata(pixelsAt: positions[split, default: []]))
    }
    let sets = ImageSets(training: joined[0], validation: joined[1], test: joined[2])
    images = TrialImages(sets.withGroups(nil, indices: []))
  }

  /// Returns the result of an epoch for each label.
  /// - Parameter logits: those of the shared network for each of the joined validation images.
  func results(of parameters: Parameters, logits: [[Float]], sums: [LabelSums]) throws -> [EpochResult] {
    let results = try all.enumerated().map { index, label in
      let own = label.rows[.validation, default: []].map { Array(logits[$0][2 * index..<2 * index + 2]) }
      let count = Double(label.images.training.count)
      return try label.validator.result(
        of: label.preparation.branch(with: parameters.ofLabel(index, in: label.preparation.network)), logits: own,
        training: (sums[index].loss / count, Double(sums[index].correctCount) / count))
    }
    guard all[0].trial.settings.comparesEpochs else { return results }
    return results.map { result in
      var result = result
      result.meanOfLabels = EpochResult.Rank(meanOf: results)
      return result
    }
  }
}

extension SplitMetadata {
  fileprivate init(pixelsAt positions: [Int]) {
    let zeros = positions.map { _ in 0 }
    self.init(
      intensityPositions: positions, maskPositions: zeros, classIndices: zeros, hasMask: positions.map { _ in false },
      names: [], groupIndices: [])
  }
}

extension Parameters {
  /// Returns the names of the parameters of a shared network that have outputs for all labels.
  /// - Parameter network: the network of one label.
  func namesWithAllOutputs(beside network: Network) -> [String] {
    network.parameterDeclarations.filter { self[$0.name].shape != $0.shape }.map(\.name)
  }

  /// Returns the parameters of a shared network with only the outputs of one label.
  func ofLabel(_ index: Int, in network: Network) -> Parameters {
    let shared = namesWithAllOutputs(beside: network)
    return Parameters(named.map { ($0, shared.contains($0) ? $1.sliced(2 * index..<2 * index + 2) : $1) })
  }
}
