import DatasetSources
import Foundation
import Images
import Kernels
import Statistics
import Studies
import Synchronization

/// Checks whether an exchange of the surroundings removes the whole shortcut.
///
/// In photographs, objects differ with their surroundings: a dog on a lawn is lit, focused and seen differently from
/// one on a sofa. If all dogs are on lawns, a model can tell them from cats by this light, whatever surroundings it
/// sees.
package struct RelatedObjects {
  /// The fraction of the variance that related properties explain.
  private static let minExplained = 0.1

  private static let maxImages = 300

  private let images: ImageDataset

  package init(_ images: ImageDataset) {
    self.images = images
  }

  /// The results for the datasets of this process. They are the same for all models.
  private static let results = Mutex<[String: Robustness.Doubt?]>([:])

  static func doubt(about images: ImageSets) -> Robustness.Doubt? {
    // Both are known already: a new digest of all images would take long.
    let digest = images.original.digest
    if let result = results.withLock({ $0[digest] }) { return result }
    let result = RelatedObjects(images.original.trainingWithAll.training).doubt
    results.withLock { $0[digest] = .some(result) }
    return result
  }

  /// A doubt if the surroundings reveal the class and depend on the objects, or if the masks are too few to tell.
  package var doubt: Robustness.Doubt? {
    // Synthetic images, which have no names, differ only in what was planted.
    guard !images.names.isEmpty, !images.format.masksMarkIrrelevantRegion else { return nil }
    let chosen = images.format.classes.indices.flatMap { classIndex in
      let members = images.classIndices.indices.filter { images.classIndices[$0] == classIndex && images.hasMask[$0] }
      let count = min(members.count, Self.maxImages)
      return (0..<count).map { members[$0 * members.count / count] }
    }
    let regions = Threads.map(chosen.count) { appearances(of: chosen[$0]) }.compactMap(\.self)
    let classes = regions.map(\.classIndex)
    let members = images.format.classes.indices.map { classIndex in
      classes.indices.filter { classes[$0] == classIndex }
    }
    guard members.allSatisfy({ $0.count >= Robustness.minMasksPerClass }) else { return .uncheckedObjects }

    func explains(_ inputs: [[Double]], _ values: [Double]) -> Bool {
      let mean = values.reduce(0, +) / Double(values.count)
      let errors = zip(values, crossValidatedPredictions(of: values, from: inputs)).map { $0 - $1 }
      let squaredErrors: Double = errors.reduce(0) { $0 + $1 * $1 }
      let squaredDeviations: Double = values.reduce(0) { $0 + ($1 - mean) * ($1 - mean) }
      return squaredErrors < (1 - Self.minExplained) * squaredDeviations
    }

    let isRevealed = members.indices.contains { classIndex in
      explains(regions.map(\.rest), classes.map { $0 == classIndex ? 1 : 0 })
    }
    guard isRevealed else { return nil }
    // Within a class, since objects of different classes differ anyway.
    let isRelated = members.contains { members in
      regions[0].rest.indices.contains { property in
        explains(members.map { regions[$0].object }, members.map { regions[$0].rest[property] })
      }
    }
    return isRelated ? .relatedObjects : nil
  }

  /// The properties of an object and of its surroundings; `nil` if one of them is tiny.
  private func appearances(of image: Int) -> (classIndex: Int, object: [Double], rest: [Double])? {
    let isIrrelevant = images.irrelevantPixels(of: image)
    let pixels = images.pixels(of: image, channels: images.format.channels)
    guard let object = properties(of: pixels, ignoring: isIrrelevant),
      let rest = properties(of: pixels, ignoring: isIrrelevant.map { !$0 })
    else { return nil }
    return (images.classIndices[image], object + placement(isIrrelevant), rest)
  }

  /// The appearance of the pixels outside a region, on scales that suit a linear regression; `nil` for a few pixels.
  private func properties(of pixels: [Float], ignoring region: [Bool]) -> [Double]? {
    guard region.count(where: { !$0 }) > 20 else { return nil }
    let format = images.format
    let appearance = ImageDetails(pixels, width: format.width, channels: format.channels, ignoring: region).appearance
    let fine = log(appearance.fineContrast + 1e-3)
    let finest = log(appearance.finestContrast + 1e-3)
    return appearance.color + appearance.contrasts.map { log($0 + 1e-2) } + [fine, finest, fine - finest]
  }

  /// The size and position of an object.
  private func placement(_ isIrrelevant: [Bool]) -> [Double] {
    let width = images.format.width
    var count = 0
    var rows = 0
    var columns = 0
    for pixel in isIrrelevant.indices where !isIrrelevant[pixel] {
      count += 1
      rows += pixel / width
      columns += pixel % width
    }
    return [log(Double(count)), Double(rows) / Double(count), Double(columns) / Double(count)]
  }
}
