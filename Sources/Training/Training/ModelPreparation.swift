import Autodiff
import Images
import Kernels
import Mitigations
import Models
import Networks
import Studies

/// The initial weights, the steps and the images of a branch, which mitigations may change before the first epoch.
struct ModelPreparation {
  private let trial: Trial
  private let features: StoredFeatures

  /// The images that the network receives.
  private(set) var trialImages: TrialImages

  private(set) var weights: PretrainedWeights?
  private(set) var steps: [any ImageStep] = []

  /// Calls the hooks of the trial's mitigations.
  /// - Parameter trial: one of `Trial.branches`.
  init(_ trial: Trial, images: TrialImages, pretrained weights: PretrainedWeights?, features: StoredFeatures) throws {
    self.trial = trial
    self.features = features
    self.weights = weights
    trialImages = images
    for mitigation in trial.settings.mitigations {
      try mitigation.implementation.willBeginTraining(&self)
    }
    for mitigation in trial.settings.mitigations where mitigation.takesPredictedRegions {
      let fraction = mitigation.maskFraction
      trialImages.predictedRegions[fraction] = try predictedRegions(maskFraction: fraction)
    }
  }

  /// Returns the regions of the images without a mask; `nil` if there are none, or if no localizer can find them.
  private func predictedRegions(maskFraction: Double) throws -> PredictedRegions? {
    let sets = trialImages.sets
    guard trial.settings.canPredictRegions(with: trial.baseNetwork, from: trial.experiment.source.region) else {
      return nil
    }
    let positions = sets.positionsWithoutRegion(maskFraction: maskFraction, seed: trial.imageSeed)
    guard !positions.isEmpty else { return nil }
    let localizer = try localizer(maskFraction: maskFraction)
    return try features.cache.shared("regions \(localizerKey(maskFraction: maskFraction)) \(positions)") {
      try PredictedRegions(of: positions, by: localizer) { try features.batch(at: $0, of: sets, after: steps) }
    }
  }

  /// The predicted regions of one of the mitigations; `nil` if they all use the masks as they are.
  var predictedRegions: PredictedRegions? { trialImages.predictedRegions.max { $0.key < $1.key }?.value }

  /// Returns a text that identifies a localizer on pretrained layers.
  private func localizerKey(maskFraction: Double) -> String {
    let backbone = trial.baseNetwork
    let sets = trialImages.sets
    let parts = [
      features.cache.key(ofLayer: backbone.layers.count - 1, in: backbone), "\(backbone.featureLayerIndex)",
      trial.settings.weights?.digest ?? "", sets.original.digest, "\(trial.imageSeed) \(maskFraction)",
      "\(sets.positionsOfOtherHalf ?? sets.positions(of: .training))",
    ]
    return parts.joined(separator: " ")
  }

  /// Returns what the network sees of some sets that were selected from the dataset.
  func images(of sets: ImageSets) -> ImageSets {
    steps.isEmpty ? sets : sets.selected(from: trialImages.sets.original)
  }

  /// Returns the preparation of the images that the model as a whole takes.
  func withoutSteps(of images: TrialImages) -> ModelPreparation {
    var preparation = self
    preparation.trialImages = images
    preparation.steps = []
    return preparation
  }

  /// Returns the terms that the mitigations add to the loss of a linear probe; empty for other models.
  func probePenalties(with parameters: Parameters) throws -> [QuadraticPenalty] {
    let seed = trial.imageSeed
    guard trial.settings.isLinearProbe else { return [] }
    var training = features.batches(.training, of: trialImages.sets, after: steps)
    training.outputsOfEdited = { [features, trialImages] in features.outputs(ofEdited: $0, from: trialImages.sets) }
    return try trial.settings.mitigations.filter(\.type.isQuadratic).compactMap {
      try $0.implementation.probePenalty(
        for: branch(with: parameters).network, images: training,
        masks: trialImages.masks(for: $0, seed: seed), seed: seed)
    }
  }

  /// Returns the branch with trained weights.
  /// - Parameter isShared: whether the models of other labels have the same layers, whose outputs are then stored.
  func branch(with parameters: Parameters, isShared: Bool = false) -> Branch {
    if isShared {
      let network = trial.network
      return Branch(network: FittedNetwork(network, parameters, lastFrozenLayer: network.headInputIndex))
    }
    // If all layers are trained, the features of `trial.network` save running them again for heatmaps.
    let network = trial.settings.trainableLayers == .all ? trial.network : trial.networkForTraining
    let lastFrozenLayer =
      switch trial.settings.trainableLayers {
      case .all: Network.imagesIndex
      case .from: network.featureLayerIndex
      case .head: network.headInputIndex
      }
    return Branch(steps: steps, network: FittedNetwork(network, parameters, lastFrozenLayer: lastFrozenLayer))
  }

  /// Returns the fit of a localizer on the layers of the arm's network.
  /// - Parameter areFrozen: whether the weights are the initial ones, whose outputs are stored.
  /// - Throws: `NetworkError` if no layer has several cells.
  func localizerFit(weights: PretrainedWeights?, areFrozen: Bool, maskFraction: Double) throws -> LocalizerFit {
    let sets = trialImages.sets
    let network = try trial.baseNetwork.locating(regionCount: MaskRegions(sets.training.format).count)
    let fitted = FittedNetwork(
      network, network.initialParameters(seed: trial.weightSeed, pretrained: weights),
      lastFrozenLayer: (areFrozen ? network.localizerInputIndex : nil) ?? Network.imagesIndex)
    return LocalizerFit(fitted, sets: sets, maskFraction: maskFraction, seed: trial.imageSeed) { [features, steps] in
      try features.batch(at: $0, of: sets, after: steps)
    }
  }
}

extension ModelPreparation: UntrainedModel {
  var network: Network { trial.networkForTraining }
  var isPretrained: Bool { trial.settings.isPretrained }
  func localizer(maskFraction: Double) throws -> RegionLocalizer {
    func fit() throws -> LocalizerFit {
      try localizerFit(weights: weights, areFrozen: true, maskFraction: maskFraction)
    }

    guard isPretrained else { return try fit().localizer() }
    return try features.cache.shared("localizer \(localizerKey(maskFraction: maskFraction))") {
      try fit().localizer(learningFrom: trialImages.sets.positionsOfOtherHalf)
    }
  }

  mutating func setInitialWeights(_ others: [String: Tensor]) {
    weights = (weights ?? PretrainedWeights([:])).adding(others)
  }

  mutating func add(_ step: any ImageStep) throws {
    let sets = trialImages.sets.original
    let count = sets.imageCount
    let batchSize = ImageBatch.size(for: step.networks.map(\.network))
    let shared = try features.cache.shared("\(sets.digest) \(step.identity)") {
      try features.progress.computingFeatures(for: (steps + [step]).title) { report in
        var changes: [ChangedImage] = []
        return try features.cache.images(sets, after: step, progress: report) { position in
          if position.isMultiple(of: batchSize) {
            try report(FeatureProgress(activity: "changing the images", images: (position, count)))
            let positions = Array(position..<min(position + batchSize, count))
            changes = try features.batch(at: positions, of: sets, after: steps).changes(by: step)
          }
          return try checkingDevice(changes[position % batchSize].image)
        }
      }
    }
    // The digest leaves out the groups, so that the images may have been changed for a trial with other ones.
    let changed = shared.withGroups(
      sets.training.format.groups, indices: DatasetSplit.allCases.flatMap { sets[$0].groupIndices })
    steps.append(step)
    trialImages = trialImages.selected(from: changed)
    features.add(changed, after: steps)
  }
}
