import Datasets
import Foundation
import Models
import PixelProcessing

/// Collects the heatmaps of the slices of new volumes, and gives a NIfTI file per volume and method.
///
/// The heatmap of each slice has its maximum at 1. In the file, it is scaled by the slice's `SliceEvidence`, so that
/// slices which do not count stay dark.
final class VolumeHeatmaps {
  struct Slice {
    let volume: VolumeGeometry
    let index: Int

    /// The class that the volume's file explains.
    let classIndex: Int

    /// The slice's evidence, divided by the largest of its patient.
    let scale: Float
  }

  /// The slices, by the indices of their images.
  private(set) var slices: [Int: Slice] = [:]

  /// The scaled maps of the current volume, by method and slice.
  private var maps: [String: [Int: [Float]]] = [:]

  /// Classifies the patients that have volumes, since all maps of a volume must explain one class.
  /// - Parameter explainedClass: `nil` for the class that is predicted for each patient.
  init(of new: NewImages, by pipeline: Pipeline, explainedClass: Int?) throws {
    for images in new.images.imagesByPatient where images.contains(where: { new.volumeSlices[$0] != nil }) {
      let evidence = try SliceEvidence(of: pipeline.models, in: BatchedImages(new.images), slices: images)
      let classIndex = explainedClass ?? evidence.predictedClass
      let fractions = evidence.fractions(for: classIndex)
      let largest = max(fractions.max() ?? 0, .leastNormalMagnitude)
      for (image, fraction) in zip(images, fractions) {
        slices[image] = new.volumeSlices[image].map {
          Slice(volume: $0.volume, index: $0.index, classIndex: classIndex, scale: fraction / largest)
        }
      }
    }
  }

  /// Adds the heatmap of an image. The images must come in their order.
  /// - Parameter map: `nil` if it is empty.
  /// - Returns: the NIfTI file if the image is the last slice of a volume.
  func add(_ map: [Float]?, of image: Int, explaining classIndex: Int, method: String) -> Data? {
    guard let slice = slices[image] else { return nil }
    if classIndex == slice.classIndex { maps[method, default: [:]][slice.index] = map?.map { $0 * slice.scale } }
    guard slices[image + 1]?.volume !== slice.volume else { return nil }
    return slice.volume.nifti(of: maps.removeValue(forKey: method) ?? [:])
  }
}
