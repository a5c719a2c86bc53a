import Autodiff
import Images
import Models
import Networks

/// Gives the batches of a trial the outputs of frozen layers from the `FeatureCache`, which has them for the images of
/// the dataset, and for these images after each step.
final class StoredFeatures {
  let cache: FeatureCache
  let progress: ProgressReporter

  /// The images and their name in reports of the progress, by the identities of the steps that they have gone through.
  private var images: [[String]: (sets: ImageSets, title: String)]

  /// The results of earlier lookups in the cache, which are kept since comparing networks is slow.
  private var known: [(steps: [String], layer: Int, network: FittedNetwork, set: FeatureSet?)] = []

  init(of images: ImageSets, cache: FeatureCache, progress: ProgressReporter) {
    self.images = [[]: (images, "")]
    self.cache = cache
    self.progress = progress
  }

  /// Adds the images that some steps have made.
  func add(_ changed: ImageSets, after steps: [any ImageStep]) {
    images[steps.map(\.identity)] = (changed, steps.title)
  }

  /// Returns the images of a split of some sets that were selected from the dataset, after some steps that were added.
  func batches(_ split: DatasetSplit, of sets: ImageSets, after steps: [any ImageStep] = []) -> BatchedImages {
    let positions = sets.positions(of: split)
    return BatchedImages(sets[split], isCancelled: progress.isCancelled) { [self] indices in
      Selection(features: self, steps: steps.map(\.identity), positions: indices.map { positions[$0] })
    }
  }

  /// Returns the images at some positions of the dataset, after some steps that were added.
  func batch(at positions: [Int], of sets: ImageSets, after steps: [any ImageStep]) throws -> ImageBatch {
    if progress.isCancelled() { throw CancellationError() }
    let stored = Selection(features: self, steps: steps.map(\.identity), positions: positions)
    return ImageBatch(positions.map(sets.image(at:)), stored: stored)
  }

  /// Returns what gives the outputs of the frozen layers for a range of some edited images.
  /// - Parameter position: the number of edited images before these, and of all; `nil` if there are no others.
  func outputs(ofEdited edited: [ImageDataset], from sets: ImageSets, position: (first: Int, total: Int)? = nil)
    -> (Range<Int>) -> any StoredOutputs
  {
    let (first, total) = position ?? (0, edited.count)
    let title = position == nil ? "pairs" : "evaluating on changed images"
    return EditedFeatures(of: edited) { [self] source, network in
      try progress.computingFeatures(for: title, areReused: position == nil || progress.sharesTestImages) { handler in
        try cache.features(ofEdited: source, from: sets, by: network) { progress in
          var whole = progress
          whole.images = progress.images.map { (first + $0.done, total) }
          try handler(whole)
        }
      }
    }.outputs
  }

  private struct Selection: StoredOutputs {
    let features: StoredFeatures
    let steps: [String]
    let positions: [Int]

    func output(of layer: Int, in network: FittedNetwork) throws -> Tensor? {
      try features.output(of: layer, in: network, at: positions, steps: steps)
    }

    func after(_ step: any ImageStep) -> (any StoredOutputs)? {
      Selection(features: features, steps: steps + [step.identity], positions: positions)
    }
  }

  private func output(of layer: Int, in network: FittedNetwork, at positions: [Int], steps: [String]) throws -> Tensor?
  {
    guard layer <= network.lastFrozenLayer, network.featureLayerIndex >= 0, let images = images[steps] else {
      return nil
    }
    return try set(of: layer, in: network, images, steps: steps)?.tensor(positions)
  }

  private func set(
    of layer: Int, in network: FittedNetwork, _ images: (sets: ImageSets, title: String), steps: [String]
  ) throws -> FeatureSet? {
    let index = known.firstIndex { entry in
      entry.layer == layer && entry.steps == steps && entry.network.sharesOutput(of: layer, with: network)
    }
    if let index {
      // The next batch probably has this very network.
      known[index].network = network
      return known[index].set
    }
    let set = try progress.computingFeatures(for: images.title) { handler in
      try cache.outputs(
        ofLayer: layer, in: images.sets, network: network.network, parameters: network.parameters,
        isShared: progress.sharesFeatures, progress: handler)
    }
    known.append((steps, layer, network, set))
    return set
  }
}

extension [any ImageStep] {
  /// The names of the steps, such as `crop`; empty without steps.
  var title: String { map { type(of: $0).name }.joined(separator: ", ") }
}
