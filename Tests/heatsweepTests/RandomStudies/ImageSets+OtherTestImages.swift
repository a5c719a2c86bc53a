import Foundation
import Images
import Testing

extension ImageSets {
  /// Returns the same splits, in which all images of the test fold have other labels, masks and pixels. Some of them
  /// lose their mask, and some gain one.
  func withOtherTestImages(keepingPixels: Bool) throws -> ImageSets {
    let format = training.format
    let maskValue = format.segments.map(\.value).max() ?? 0
    var file = Data()
    let splits = try DatasetSplit.allCases.map { split in
      let images = original[split]
      // Only the module `Images` may edit a dataset.
      var metadata = try #require(Mirror(reflecting: images).descendant("metadata") as? SplitMetadata)
      metadata.digest = nil
      // Images that oversampling has repeated are recognized by their common position.
      var positions: [Data: Int] = [:]

      func store(_ bytes: Data) -> Int {
        if let known = positions[bytes] { return known }
        let position = file.count
        positions[bytes] = position
        file += bytes + Data(count: bytes.count % 2)
        return position
      }

      for image in 0..<images.count {
        let start = metadata.intensityPositions[image]
        var pixels = images.intensities.withUnsafeBytes {
          Data(Array($0[start..<start + format.valuesPerImage * format.bits / 8]))
        }
        var mask = Data(images.mask(of: image))
        if images.foldIndices.isEmpty ? split == .test : images.fold(of: image) == test.fold(of: 0) {
          if !keepingPixels { pixels = Data(pixels.map { ~$0 }) }
          metadata.classIndices[image] = (images.classIndices[image] + 1) % format.classes.count
          metadata.hasMask[image] = maskValue > 0 && !image.isMultiple(of: 3)
          let area = metadata.hasMask[image] ? mask.count / 3 : 0
          mask = Data(count: mask.count - area) + Data(repeating: maskValue, count: area)
        }
        metadata.intensityPositions[image] = store(pixels)
        metadata.maskPositions[image] = store(mask)
      }
      return metadata
    }
    let other = splits.map { ImageDataset(format: format, file: file, metadata: $0) }
    // Generated images have variants, which these copies lack.
    guard !training.names.isEmpty else { return ImageSets(training: training, validation: validation, test: other[2]) }
    return selected(from: ImageSets(training: other[0], validation: other[1], test: other[2]))
  }
}
