import DatasetSources
import Datasets
import Foundation
import Images
import Randomness

/// Synthetic cardiac MR images, with or without a white box that correlates with the class. Any number of them is
/// generated from a seed.
package struct CardiacImages: Codable, Sendable, Equatable {
  package var dataset: SyntheticDataset

  /// The fraction of the images of the dataset `tag`, 0...1, in which the class decides whether there is a marker;
  /// in the others, chance decides. If it is `nil`, the images of males have the marker, as in the paper (see
  /// `README.md`).
  package var shortcutStrength: Double?

  package init(_ dataset: SyntheticDataset, shortcutStrength: Double? = nil) {
    self.dataset = dataset
    self.shortcutStrength = shortcutStrength
  }

  package var format: ImageFormat { .cardiac }

  /// The regions that occur in the masks.
  package var regions: Set<Region> { format.regions.subtracting(dataset.hasMarkers ? [] : [.marker]) }

  package var variants: [ImageVariant] {
    let positions = dataset.markerPositions(isMarked: [])
    return ImageVariant.builtIn.filter(positions.keys.contains)
  }

  /// Returns a name that identifies the generated images.
  /// - Parameter countsAndSeed: the sizes of the splits and the seed, as text.
  package func identifier(countsAndSeed: String) -> String {
    "\(dataset.rawValue) \(countsAndSeed)" + (shortcutStrength.map { " shortcut \($0)" } ?? "")
  }

  package func generate(training: Int, validation: Int, test: Int, seed: UInt64) -> ImageSets {
    func generate(_ split: DatasetSplit, _ count: Int) -> ImageDataset {
      ImageDataset(
        synthetic: dataset, count: count, seed: RandomGenerator.derive(seed, split.rawValue),
        shortcutStrength: shortcutStrength)
    }

    return ImageSets(
      training: generate(.training, training), validation: generate(.validation, validation),
      test: generate(.test, test))
  }

  /// Decodes a split that another machine has generated; `nil` if the data have another format.
  package func images(encoded: Data, count: Int) -> ImageDataset? {
    guard var images = ImageDataset(encoded: Data(encoded), format, hasVariants: dataset.hasMarkers, count: count),
      images.classIndices == Diagnosis.classIndices(count: count)
    else { return nil }
    guard dataset.hasMarkers else { return images }
    let isMarked = (0..<count).map { images.hasRegion(.marker, image: $0) }
    images.variants?.rectangles = dataset.markerPositions(isMarked: isMarked)
    return images
  }

  package var description: DatasetDescription {
    let explanation =
      switch (dataset, shortcutStrength) {
      case (.size, _): ". Body size and body fat depend on the sex; there is no other shortcut."
      case (.tag, let strength?):
        ". A white square in the corner indicates the class in \(String(format: "%.4g", strength * 100))\u{A0}% of the "
          + "images and is random in the others."
      case (.tag, nil):
        ". A white square in the corner marks all males. Because diseases are unequally common among the sexes, models "
          + "can use this tag instead of the heart."
      case (.corner, _): " with a white box in a different corner for each class, so that models can ignore the heart."
      case (.edge, _): " with a white box at another edge for each class, so that models can ignore the heart."
      case (.near, _): " with a white box beside the heart, at another position for each class."
      }
    let strength = shortcutStrength.map { "; shortcut strength \(String(format: "%g", $0))" } ?? ""
    var description = DatasetDescription(
      title: "synthetic cardiac images, scenario “\(dataset)”\(strength)",
      explanation: "Synthetic cardiac images\(explanation)",
      shortcut: dataset.hasMarkers ? "the marker" : "the body around the heart",
      shortcutRegion: dataset.hasMarkers ? .marker : nil, isShortcutMarked: false)
    description.outlinedRegion = "the heart"
    description.targetLocation = "in the heart"
    description.classTitles = [
      Diagnosis.nor.name: "Normal (NOR)",
      Diagnosis.dcm.name: "Dilated cardiomyopathy (DCM)",
      Diagnosis.hcm.name: "Hypertrophic cardiomyopathy (HCM)",
      Diagnosis.arv.name: "Arrhythmogenic right ventricular cardiomyopathy (ARV)",
    ]
    return description
  }
}
