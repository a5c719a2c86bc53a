import Images
import Models

/// The overlap between the regions that a model's localizer has found in some images and the regions of their masks.
package struct RegionOverlap: Codable, Sendable, Equatable {
  /// The mean Dice coefficient of the predicted region and the mask, from 0 to 1; `nil` if no image has a mask.
  package var dice: Double?

  /// The fraction of the images in which no region was found.
  package var missingFraction: Double

  /// The Dice coefficient below which a localizer counts as failed. A mitigation has done harm with 8 %.
  package static let minUsefulDice = 0.1

  package init(dice: Double?, missingFraction: Double) {
    self.dice = dice
    self.missingFraction = missingFraction
  }

  /// - Parameter maps: one per image, and at least one.
  package init(_ maps: [RegionMap], of images: ImageDataset) {
    let coefficients = maps.enumerated().compactMap { image, map in
      images.hasMask[image] ? map.dice(with: images.mask(of: .inside, image: image)) : nil
    }
    dice = coefficients.mean
    missingFraction = Double(maps.count { $0.area == 0 }) / Double(maps.count)
  }
}
