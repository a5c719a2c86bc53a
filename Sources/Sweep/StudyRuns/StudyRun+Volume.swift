import Datasets
import Files
import Foundation
import Images
import Launchers

/// A study on a Kubernetes persistent volume. It keeps the paths of the user's machine, so that the paths in the
/// downloaded results are valid there. Its images and weights are found by their digests.
extension StudyRun {
  private static let volumeImages = PodFiles.volume.appending(path: PodFiles.imageDirectoryName)

  /// The preprocessed images on the volume. The build ID is empty, since pods only read them and never preprocess.
  private static let volumeCache = DatasetCache(url: volumeImages) { "" }

  package static func onVolume() throws -> StudyRun {
    var run = try StudyRun(storedIn: PodFiles.study, datasets: DatasetStore(cache: volumeCache))
    run.generatedImages = volumeImages
    return run
  }

  /// Returns the preprocessed images and the pretrained weights, by their paths relative to the volume.
  package func filesToUpload() throws -> [String: Data] {
    var inputs: [String: Data] = [:]
    // Synthetic datasets are also generated on the user's machine, since some are derived from downloaded files.
    var names: Set<String> = []
    for source in trials.map(ImageSets.Source.init) {
      let digest = source.imageSource.customDataset?.fileDigest
      guard names.insert(digest ?? source.fileName).inserted else { continue }
      let bytes = try source.encodedImages(from: datasets).bytes
      let files = digest.map { Self.volumeCache.directory.files(of: bytes, key: $0) } ?? [source.fileName: bytes]
      for (name, contents) in files {
        inputs["\(PodFiles.imageDirectoryName)/\(name)"] = contents
      }
    }
    for weights in Set(trials.compactMap(\.settings.weights)) {
      inputs["\(PodFiles.dataDirectoryName)/\(weights.pathOfCopy())"] = try weights.contents()
    }
    return inputs
  }
}

extension ImageSets.Source {
  /// The name of the file on the volume that has the images of a synthetic dataset.
  var fileName: String { sha256(Data(name.utf8)) }
}
