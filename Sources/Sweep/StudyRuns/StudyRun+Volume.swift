import Cluster
import Datasets
import Foundation
import Studies

/// A study on a volume of Kubernetes. It keeps the paths of the user's machine, so that its results work there. Its
/// images and weights are found by their digests.
extension StudyRun {
  /// No images are prepared on the volume, so that the build does not matter.
  private static let volumeCache = DatasetCache(url: PodFiles.volume.appending(path: PodFiles.imageFolder)) { "" }

  /// Returns the study of this pod's volume.
  package static func onVolume() throws -> StudyRun {
    try StudyRun(storedIn: PodFiles.study, datasets: DatasetStore(cache: volumeCache))
  }

  /// Returns the prepared images and the pretrained weights, by their paths relative to the volume.
  package func volumeInputs() throws -> [String: Data] {
    var inputs: [String: Data] = [:]
    for dataset in study.experiments.compactMap(\.source.customDataset) {
      let name = URL(filePath: Self.volumeCache.path(digest: dataset.fileDigest)).lastPathComponent
      inputs["\(PodFiles.imageFolder)/\(name)"] = try dataset.load(from: datasets).file
    }
    for weights in Set(trials.compactMap(\.arm.weights)) {
      inputs["\(PodFiles.dataFolder)/\(weights.pathOfCopy)"] = try weights.contents()
    }
    return inputs
  }
}
