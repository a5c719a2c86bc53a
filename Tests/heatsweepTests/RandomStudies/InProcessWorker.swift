import Datasets
import Files
import Foundation
import Images
import Models
import Studies
import Training
import TrialResults

/// Trains trials one after another with the caches of a worker, which are empty at first.
struct InProcessWorker {
  private let directory: URL
  private let features: FeatureCache
  private let weights = WeightsCache()
  private let images: ImageCache

  init(in sandbox: StudySandbox, datasets: DatasetStore) {
    directory = sandbox.root.appending(path: UUID().uuidString)
    features = FeatureCache(directory: CacheDirectory(url: directory.appending(path: "features"), kind: .features))
    images = ImageCache(datasets: datasets)
  }

  /// Returns the model of a trial and its result; `nil` if the training diverges.
  /// - Parameter sets: the images that replace those of the trial.
  @discardableResult
  func train(_ trial: Trial, on sets: ImageSets? = nil) throws -> (model: TrainedModel, result: TrialResult)? {
    let folder = directory.appending(path: trial.id)
    try FileManager.default.createDirectory(at: folder, withIntermediateDirectories: true)
    var trainer = TrialTrainer(
      trial: trial, images: try sets.map { TrialImages($0) } ?? images.images(for: trial),
      pretrained: try weights.weights(for: trial), directory: folder)
    trainer.featureCache = features
    let result = try trainer.run()
    guard result.state == .done else { return nil }
    return (try trial.model(contentsOf: folder.appending(path: TrialResult.weightsFileName)), result)
  }
}
