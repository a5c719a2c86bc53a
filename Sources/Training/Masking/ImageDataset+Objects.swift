import DatasetSources
import Images
import Mitigations
import Models
import PixelProcessing
import Training

extension ImageDataset {
  /// The size at which DINOv2 finds the objects, whatever size another network takes.
  private static let attendedSize = PixelSize(rows: 224, columns: 224)

  /// Finds the objects by the attention of DINOv2, as a study without masks does; see `SwapTest.Localizer`.
  /// - Throws: `WeightsError` if the pretrained weights are missing.
  package func locatedObjects(in indices: [Int], report: (String) -> Void) throws -> [LocatedObject?] {
    let own = PixelSize(rows: format.height, columns: format.width)
    let size = Self.attendedSize
    let resized = resized(indices, to: size, channels: 3)
    let sets = ImageSets(training: resized, validation: resized.subset([]), test: resized.subset([]))
    let features = try PatchFeatures(sets, format: .int16, cache: FeatureCache(directory: nil), report: report)
    let localizer = try LocalizerFit(features.network, sets: sets, maskFraction: 1, seed: 0, batch: features.batch)
      .localizer()
    let objects = try ImageBatch.ranges(indices.count, for: [localizer.network]).flatMap {
      try localizer.objects(in: features.batch(at: Array($0)), hasMasks: false)
    }
    return objects.map { found in
      guard var object = found else { return nil }
      object.probabilities = BilinearResize.resize(object.probabilities, from: size, channels: 1, to: own)
      return object
    }
  }
}
