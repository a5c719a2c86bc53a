import Evaluation
import Images
import Models
import Networks
import Parallelism
import Processes
import Studies

extension WorkerMemory {
  /// Estimates the memory for the largest trial of a study. The manual's `speed.md` compares it with measurements.
  /// - Parameters:
  ///   - trials: at least one trial of each experiment.
  ///   - maxFeatureBytes: the limit of the cache; 0 without a cache.
  package init(of study: Study, like trials: [Trial], maxFeatureBytes: Int) {
    let estimates = study.validConfigurations(like: trials).map {
      MemoryEstimate(of: $0, maxFeatureBytes: maxFeatureBytes)
    }
    self.init(withCPU: estimates.map(\.withCPU).max() ?? 0, withGPU: estimates.map(\.withGPU).max() ?? 0)
  }
}

/// The parts of a worker's memory during a trial, in bytes.
private struct MemoryEstimate {
  private static let program = 100e6

  /// An allowance for PyTorch and the libraries of a GPU, which has not been measured.
  private static let gpuLibraries = 3e9

  /// The names, labels and results of an image.
  private static let bytesPerImage = 2000.0

  /// The copies of a weight that the kernels have transformed, or that were read from a file.
  private static let copiesPerWeight = 4.0

  /// The further copies of a trained weight: its gradient, its moments, and all of these in a checkpoint.
  private static let copiesPerTrainedWeight = 9.0

  private var data: Double
  private var weights = 0.0
  private var activations = 0.0
  private let prefetched: Double

  var withCPU: Double { Self.program + data + weights + activations }

  var withGPU: Double { Self.program + Self.gpuLibraries + data + weights + prefetched }

  init(of trial: Trial, maxFeatureBytes: Int) {
    let format = trial.experiment.source.format
    data = Self.bytesPerImage * trial.imageCount + Double(ImageSets.Source(of: trial).generatedBytes)
    data += Self.editedData(of: trial)
    let inference = min(Double(ImageBatch.maxSize * 3 * format.pixelsPerImage), ImageBatch.maxValueCount)
    let batch = max(Double(trial.settings.batchSize * 3 * format.pixelsPerImage), inference)
    prefetched = 4 * Double(Prefetcher.maxThreads + 1) * batch
    for branch in trial.branches {
      let network = branch.networkForTraining
      let trained = Set(branch.settings.trainableLayers.parameterNames(of: network))
      let values = network.parameterDeclarations.map {
        Double($0.shape.count) * (Self.copiesPerWeight + (trained.contains($0.name) ? Self.copiesPerTrainedWeight : 0))
      }
      weights = max(weights, 4 * values.reduce(0, +))
      activations = max(activations, Self.activations(of: branch, network))
      data += Self.unsharedData(of: branch, network, maxFeatureBytes: maxFeatureBytes)
    }
  }

  /// Returns the size of what a step keeps for its backward pass, and of a pass without gradients.
  private static func activations(of trial: Trial, _ network: Network) -> Double {
    let runsAllLayersAgain = trial.settings.mitigations.contains { $0.input == .allLayers }
    let layers = network.layers.dropFirst(runsAllLayersAgain ? 0 : network.featureLayerIndex + 1)
    let perImage = layers.reduce(0) { $0 + Double($1.shape.count) } * (runsAllLayersAgain ? 3 : 1)
    let inference = Double(trial.experiment.source.format.limited(ImageBatch.size)) * 3 * network.peakValueCount
    return 4 * (Double(trial.settings.batchSize) * perImage + inference)
  }

  /// Returns the size of both versions of a cue's images, and of the objects of the swap test, which samples up to
  /// twice its number from the test images and again from the training images.
  private static func editedData(of trial: Trial) -> Double {
    let source = trial.experiment.source
    let sampleSize = Double(EditContext.maxSampleSize)
    let objectCount = source.region.centerBox == nil ? min(trial.imageCount, 4 * sampleSize) : 0
    return min(trial.imageCount, sampleSize / 4) * Double(source.format.recordSize)
      + objectCount * Double(source.format.pixelsPerImage)
  }

  /// Returns the size of the inputs of linear classifiers, and of the features, crops and regions that are not in
  /// files.
  private static func unsharedData(of trial: Trial, _ network: Network, maxFeatureBytes: Int) -> Double {
    let format = trial.experiment.source.format
    let headInputs = network.hasSmallHeadInput ? 4 * Double(network.headInputShape.count) * trial.imageCount : 0
    let crops = trial.hasStep && maxFeatureBytes == 0 ? Double(format.recordSize) * trial.imageCount : 0
    let features = 4 * Double(network.featureShape.count) * trial.imageCount
    let isStored = trial.settings.isPretrained && features <= Double(maxFeatureBytes)
    let isInMemory =
      trial.settings.trainableLayers != .all && !isStored && features <= Double(FeatureCache.maxBytesInMemory)
    let regionCount =
      trial.settings.ignored?.numbers.isEmpty == false ? min(trial.imageCount, Double(Concepts.maxImageCount)) : 0
    return headInputs * (trial.settings.isLinearProbe ? 2 : 1) + crops + regionCount * Double(format.pixelsPerImage)
      + (isInMemory ? features : 0)
  }
}

extension Trial {
  fileprivate var imageCount: Double { Double(experiment.images.total) }
}
