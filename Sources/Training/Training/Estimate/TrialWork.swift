import Attribution
import Evaluation
import Images
import Mitigations
import Models
import Networks
import Studies

/// The numbers of images that a branch of a trial sends through its network, as `TrialTrainer` does. Early stopping is
/// left out.
package struct TrialWork {
  /// The images that go through the frozen layers to be stored, by a key that is equal for equal images and layers.
  package private(set) var stored: [[String]: Int] = [:]

  /// The images in training steps, over all epochs.
  package private(set) var trained = 0

  /// The images in the validations of all epochs.
  package private(set) var validated = 0

  /// The images of the dataset that the completed model classifies: for its calibration, its OOD detector and its
  /// test.
  package private(set) var classified = 0

  /// The images that get heatmaps. They are among `classified`.
  package private(set) var explained = 0

  /// The edited images that are classified from stored features.
  package private(set) var editedFromFeatures = 0

  /// The edited images that go through all layers.
  package private(set) var editedFromPixels = 0

  /// The passes through all layers for attribution methods and metrics that change or differentiate pixels. A backward
  /// pass counts as two.
  package private(set) var pixelPasses = 0

  /// The typical number of iterations in which a linear probe is fitted, each of which takes all training images.
  private static let lbfgsIterations = 100

  /// The passes of a slow method per image: about 32 gradients, or a window of occlusion at each position.
  private static let slowMethodPasses = 96

  /// The passes of `deletion` and `insertion` per map.
  private static let perturbationPasses = 26

  /// The passes over the test images that masks of artifacts add: two accuracies, and the checks of the masks.
  private static let artifactPasses = 8

  /// - Parameters:
  ///   - trial: one of `Trial.branches`.
  ///   - network: its `networkForTraining`.
  package init(of trial: Trial, network: Network) {
    let settings = trial.settings
    let counts = trial.experiment.images
    let classCount = network.classCount
    // A linear probe is fitted again in each inner fold, and once more with the validation images.
    let fitCount = settings.refit ? 2 + ModelFitting.maxInnerFoldCount : 1
    trained = fitCount * (settings.isLinearProbe ? Self.lbfgsIterations : settings.epochs) * counts.training
    if !settings.isLinearProbe, settings.hasMitigation(that: .pairsImages) { trained *= 2 }
    validated = (settings.isLinearProbe ? 1 : settings.epochs) * counts.validation
    if trial.followsSharedNetwork {
      trained = 0
      validated = 0
    }
    explained = trial.isTested ? min(counts.validation, Tester.thresholdImagesPerClass * classCount) + counts.test : 0
    let sampleSize = PooledFeatures(of: network).map(OODDetectorFitting.sampleSize) ?? 0
    classified = counts.validation + min(counts.training, sampleSize) + min(counts.validation, sampleSize) + explained

    let plan = trial.experiment.evaluation
    let slowCount = min(counts.test, plan.slowMethodImages * classCount)
    let slowExplained = slowCount + min(slowCount, counts.validation)
    for method in plan.methods where trial.isTested {
      pixelPasses += slowCount * Self.perturbationPasses
      guard !(method.method is any ClassActivationMap) else { continue }
      pixelPasses += method.isSlow ? slowExplained * Self.slowMethodPasses : 3 * explained
    }

    let key = Self.featureKey(of: trial, network)
    if settings.trainableLayers != .all { addFeatures(of: trial, key: key) }
    if settings.sharedLabels != nil, !trial.followsSharedNetwork { stored[[trial.id]] = counts.total }
    if trial.experiment.learnsRegionsFromAttention(settings) {
      stored[key + ["attention", trial.halfOfFolds]] = min(counts.training, LocalizerFit.attendedImageCount)
    }
    addEditedImages(of: trial, classCount: classCount, key: key)
  }

  /// Returns a key that is equal for trials with the same frozen layers and images.
  private static func featureKey(of trial: Trial, _ network: Network) -> [String] {
    let weights = trial.settings.weights?.requestKey ?? trial.id
    return [trial.experiment.name, weights, network.identity, "\(network.featureLayerIndex)"]
  }

  private mutating func addFeatures(of trial: Trial, key: [String]) {
    let counts = trial.experiment.images
    let total = counts.total
    // All labels share the features of the unchanged images.
    stored[[trial.experiment.baseName] + key.dropFirst()] = total
    if trial.settings.isLinearProbe, trial.settings.hasMitigation(that: .pairsImages) {
      stored[key + ["pairs", trial.armName]] = min(total, MitigationKind.probePairCount)
    }
    if trial.hasStep { stored[key + ["step", trial.settings.usesPredictedRegion ? trial.halfOfFolds : ""]] = total }
    guard trial.featurePlan == .cachedViews else { return }
    let count = trial.fold == nil ? counts.training : total
    let regions = trial.experiment.learnsRegionsFromAttention(trial.settings) ? trial.halfOfFolds : ""
    stored[key + ["arm", trial.armName, regions]] = count * CachedViews.storedVersionCount(imageCount: count)
  }

  private mutating func addEditedImages(of trial: Trial, classCount: Int, key: [String]) {
    let experiment = trial.experiment
    let source = experiment.source
    let counts = experiment.images
    let exchangesRegions = source.hasIrrelevantRegions && source.format.backgroundClass == nil
    let testsRobustness = exchangesRegions && !experiment.evaluation.skipsRobustness
    let isValidated = testsRobustness || experiment.minSelectionAccuracy != nil
    let validatesEpochs = trial.settings.comparesEpochs || (isValidated && trial.settings.firstPrunableEpoch != nil)
    let validationCount = validatesEpochs ? trial.settings.epochs : (isValidated ? 1 : 0)
    let validation = exchangesRegions ? validationCount * counts.validation : 0
    let test = testsRobustness ? counts.test : 0
    let variants = experiment.evaluation.skipsVariants ? 0 : source.variants.count * counts.test
    let passesPerSwap = source.region.centerBox == nil ? 2 : 4
    let swaps =
      trial.settings.seesOnlyCenter || !trial.runsSwapTest ? 0 : passesPerSwap * min(experiment.sampleSize, counts.test)
    // Each cue has two versions of about a twelfth of the sample, since the edits of many cues stop early.
    let cueCount = experiment.findsConcepts ? Concept.numbers.count + EditableProperty.allCases.count + 1 : 0
    let sampled = cueCount * min(experiment.sampleSize / 6, counts.test)
    let controls = source.customDataset == nil ? 0 : test
    let others =
      variants + swaps + sampled + controls + (source.format.masksMarkIrrelevantRegion ? Self.artifactPasses * test : 0)
    // With more than two classes, a second exchange follows, with the most misleading class.
    let secondExchanges = classCount > 2 ? 1 : 0
    // The stored features count in any case, since the final trials need them.
    let exchanged = validation + (trial.isTested ? test : 0)
    let otherwiseEdited = trial.isTested ? others : 0
    guard trial.settings.trainsPretrainedHead else {
      let donorCount = min(counts.training, classCount * RegionDonors.maxCountPerClass(classCount: classCount))
      let rankingCount = (exchangesRegions ? validationCount : 0) + (testsRobustness && trial.isTested ? 1 : 0)
      editedFromPixels = (1 + secondExchanges) * exchanged + otherwiseEdited + rankingCount * donorCount
      return
    }
    let sharesPairs = classCount <= RobustnessTest.maxSharedClassCount
    let sharedExchanges = 1 + (sharesPairs ? secondExchanges * (classCount - 1) : 0)
    editedFromFeatures = sharedExchanges * exchanged + otherwiseEdited
    editedFromPixels = sharesPairs ? 0 : exchanged
    let distinctCount = sharedExchanges * (min(validation, counts.validation) + test) + others
    let foldKey = key + ["edited", "\(trial.fold ?? 0)"]
    stored[foldKey] = distinctCount
    if trial.hasStep { stored[foldKey + ["step"]] = distinctCount }
  }
}

extension Trial {
  var hasStep: Bool { settings.hasMitigation(that: .cropsToRegion) }

  /// A text that is equal for the folds that share a localizer.
  var halfOfFolds: String { "\((fold ?? 0) % 2)" }
}
