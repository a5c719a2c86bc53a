import Autodiff
import Images
import Kernels
import Randomness
import Synchronization

/// The images of a dataset in the memory of a device, where batches are selected, scaled and augmented.
package final class ResidentImages: Sendable {
  private let memory: any DeviceMemory
  private let stored: StoredImages
  private let format: ImageFormat

  /// Returns `nil` if the device has not enough memory.
  package init?(_ images: ImageDataset, on device: any Device) {
    let format = images.format
    let stored = StoredImages(count: images.count, valuesPerImage: format.valuesPerImage, bits: format.bits)
    let bytesPerValue = format.bits / 8
    let memory = images.intensities.withUnsafeBytes { bytes in
      device.store(stored) { index, target in
        let start = images.valueRange(of: index).lowerBound * bytesPerValue
        target.copyMemory(from: UnsafeRawBufferPointer(rebasing: bytes[start..<start + target.count]))
      }
    }
    guard let memory else { return nil }
    self.memory = memory
    self.stored = stored
    self.format = format
  }

  func tensor(_ indices: some Collection<Int>, channels: Int) -> Tensor {
    let buffer = memory.device.images(memory, stored, at: Array(indices))
    let shape: Shape = [indices.count, format.height, format.width, format.channels]
    return Tensor(shape, buffer).broadcast(to: [indices.count, format.height, format.width, channels])
  }

  final class Cache: Sendable {
    /// The images in the memory of the device, by split; `nil` for a split that does not fit.
    private let splits = Mutex<[DatasetSplit: ResidentImages?]>([:])

    func images(_ split: DatasetSplit, of sets: ImageSets) throws -> ResidentImages? {
      guard let device = DefaultDevice.current else { return nil }
      return try splits.withLock { splits in
        if let known = splits[split], known == nil || known?.memory.device === device { return known }
        let images = try checkingDevice { ResidentImages(sets[split], on: device) }
        splits[split] = .some(images)
        return images
      }
    }
  }
}

/// Augments images in the memory of a device.
struct DeviceAugmentation {
  private let augmentation: Augmentation

  /// Normally distributed numbers. Each image gets those after a random position, also after an interruption.
  private let normalNumbers: Tensor?

  /// The pixel value for white, if black is 0.
  private let white: Float

  private static let normalNumberCount = 1 << 22

  init(_ augmentation: Augmentation, valuesPerImage: Int, bits: Int, seed: UInt64) {
    self.augmentation = augmentation
    white = bits == 8 ? 255 : 65_535
    var random = RandomGenerator(seed: seed)
    let count = max(Self.normalNumberCount, 4 * valuesPerImage)
    normalNumbers = augmentation.noise > 0 ? Tensor([count], random.normals(count, deviation: 1)) : nil
  }

  /// Changes images (batch x height x width x channels, from -1 to 1) like `Augmentation.apply`, but with other noise.
  func callAsFunction(_ images: Tensor, seeds: [UInt64]) -> Tensor {
    guard let device = DefaultDevice.current else { preconditionFailure("the images are not on a device") }
    let batch = images.shape[0]
    let height = images.shape[1]
    let width = images.shape[2]
    let channels = images.shape[3]
    var generators = seeds.map { RandomGenerator(seed: $0) }
    let transforms = generators.indices.flatMap {
      GeometricTransform(augmentation, height: height, width: width, using: &generators[$0]).matrix
    }
    // The images are scaled to the range from 0 to 1, since pixels beyond the edges are 0, which must be black.
    let scaled = (images + 1) / 2
    let resampled = device.resample(scaled.buffer, size: (batch, height, width, channels), transforms: transforms)
    var pixels = Tensor(images.shape, resampled)
    if let normalNumbers {
      let size = height * width * channels
      let noise = generators.indices.map { index in
        let start = generators[index].uniform(below: normalNumbers.shape.count - size + 1)
        return normalNumbers.sliced(start..<start + size)
      }
      pixels = clip(pixels + concatenated(noise).reshaped(images.shape) * Float(augmentation.noise), from: 0, to: 1)
    }
    // Rounds to the dataset's bits per value: between 2^23 and 2^24, Float has only integers.
    let rounded = pixels * white + 0x1p23 - 0x1p23
    return rounded * (2 / white) - 1
  }
}
