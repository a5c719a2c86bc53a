import Autodiff
import Images
import Kernels
import Studies

/// The images of an experiment. Counterexamples are only among the test images.
@dynamicMemberLookup
public struct TrialImages: Sendable {
  let sets: ImageSets

  /// With as many other images, for `LastLayerRetraining`; `nil` without counterexamples.
  let counterexamples: ImageSets?

  /// SHA-256 over the digests of the three splits.
  public let digest: String

  let maskCache = MitigationMasks.Cache()
  private let residentImages = ResidentImages.Cache()

  /// - Parameter separates: whether counterexamples are left out of the training and validation images.
  public init(_ sets: ImageSets, separatingCounterexamples separates: Bool = true) {
    let separated = separates ? sets.separatingCounterexamples : nil
    self.sets = separated?.others ?? sets
    counterexamples = separated?.balanced
    digest = sets.digest
  }

  public subscript<Value>(dynamicMember path: KeyPath<ImageSets, Value>) -> Value { sets[keyPath: path] }

  /// - Parameter features: the features of the same images; `nil` if the convolutions are trained.
  func input(_ split: DatasetSplit, features: FeatureSet? = nil) -> ModelInput {
    ModelInput(
      sets[split], features: features, resident: features == nil ? residentImages.images(split, of: sets) : nil)
  }
}

extension ImageDataset {
  /// The images as input of a network: batch x height x width x channels, from -1 (black) to 1 (white).
  package func tensor(_ indices: some Collection<Int>, channels: Int) -> Tensor {
    Tensor([indices.count, format.height, format.width, channels], pixels(of: indices, channels: channels))
  }

  /// The elements of `tensor`, in main memory.
  func pixels(of indices: some Collection<Int>, channels: Int) -> Buffer {
    precondition(format.channels == 1 || format.channels == channels, "color images need a network with 3 channels")
    let buffer = Buffer(uninitialized: indices.count * format.pixelsPerImage * channels)
    var target = buffer.pointer
    let copies = channels / format.channels
    for image in indices {
      var values = intensities.normalized(in: valueRange(of: image))
      if copies > 1 { values = values.repeatingEach(copies) }
      // The buffer has room for the values of all images.
      target.update(from: values, count: values.count)
      target += values.count
    }
    return buffer
  }

  /// 0 without a cross-validation.
  func fold(of image: Int) -> Int {
    foldIndices.isEmpty ? 0 : foldIndices[image]
  }

  func classIndices(_ indices: some Collection<Int>) -> [Int] {
    indices.map { classIndices[$0] }
  }
}

extension [Float] {
  fileprivate func repeatingEach(_ copies: Int) -> [Float] {
    var result = [Float](repeating: 0, count: count * copies)
    for copy in 0..<copies {
      for index in indices {
        result[index * copies + copy] = self[index]
      }
    }
    return result
  }
}
