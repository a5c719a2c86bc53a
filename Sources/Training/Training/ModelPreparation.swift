import Autodiff
import Images
import Mitigations
import Networks
import Studies

/// The initial weights and the images of a trial, which mitigations may change before the first epoch.
struct ModelPreparation {
  private let trial: Trial
  private let featureCache: FeatureCache
  private let progress: FeatureCache.ProgressHandler

  /// What the network sees.
  private(set) var trialImages: TrialImages

  private(set) var weights: PretrainedWeights?

  /// `nil` unless `trialImages` are crops.
  private(set) var firstPass: FirstPass?

  /// Calls the hooks of the trial's mitigations.
  init(
    _ trial: Trial, images: TrialImages, pretrained weights: PretrainedWeights?, featureCache: FeatureCache,
    progress: @escaping FeatureCache.ProgressHandler
  ) throws {
    self.trial = trial
    self.featureCache = featureCache
    self.progress = progress
    self.weights = weights
    trialImages = images
    for mitigation in trial.arm.mitigations {
      try mitigation.implementation.willBeginTraining(&self)
    }
  }
}

extension ModelPreparation: UntrainedModel {
  var network: Network { trial.trainedNetwork }

  var backbone: Network { trial.experiment.network }

  var isPretrained: Bool { trial.weights != nil }

  var images: ImageSets { trialImages.sets }

  var imageSeed: UInt64 { trial.imageSeed }

  func initialParameters(of network: Network) -> Parameters {
    network.initialParameters(seed: trial.weightSeed, pretrained: weights)
  }

  func locatorInputs(of network: Network, at positions: [Int]) throws -> Tensor {
    // As if only the head were trained, so that all arms share the features.
    var frozen = network
    frozen.firstTrainedLayerIndex = nil
    return try featureCache.locatorInputs(
      at: positions, in: trialImages, network: frozen, parameters: initialParameters(of: frozen),
      isShared: isPretrained, progress: progress)
  }

  mutating func setInitialWeights(_ others: [String: Tensor]) {
    weights = (weights ?? PretrainedWeights([:])).adding(others)
  }

  mutating func cropImages(to maps: [RegionMap], locator: RegionLocator) {
    let cropped = images.changingImages("crop \(RegionMap.digest(of: maps))") { position, image in
      RegionCrop(maps[position]).apply(to: image)
    }
    firstPass = FirstPass(locator: locator, images: images, maps: maps)
    trialImages = trialImages.selected(from: cropped)
  }
}

/// What the first pass of a model has seen and found, if its network sees only crops.
struct FirstPass {
  let locator: RegionLocator

  /// Before they were cropped.
  let images: ImageSets

  /// One for each position in the dataset.
  let maps: [RegionMap]

  subscript(split: DatasetSplit) -> ModelInput.Uncropped {
    ModelInput.Uncropped(images: images[split], maps: images.positions(of: split).map { maps[$0] }, locator: locator)
  }
}
