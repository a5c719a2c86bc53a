import Images
import Kernels
import Statistics
import Synchronization

/// Checks whether an exchange of the background removes the whole shortcut.
///
/// In photographs, objects differ with their backgrounds: a dog on a lawn is lit, focused and seen differently from
/// one on a sofa. If all dogs are on lawns, a model can tell them from cats by this light, whatever background it
/// sees.
package struct RelatedObjects {
  /// The fraction of the variance that related properties explain.
  private static let minExplained = 0.1

  /// The number of masks that each class needs for the check.
  package static let minMasksPerClass = 100

  /// The images per class that are measured.
  private static let imageCounts = minMasksPerClass...300

  private let images: ImageDataset

  package init(_ images: ImageDataset) {
    self.images = images
  }

  /// The results for the datasets of this process. They are the same for all models.
  private static let results = Mutex<[String: Edit.Obstacle?]>([:])

  package static func unreliability(in images: ImageSets) -> Edit.Obstacle? {
    // Both are known already: a new digest of all images would take long.
    let digest = images.original.digest
    if let result = results.withLock({ $0[digest] }) { return result }
    let result = RelatedObjects(images.original.trainingWithAll.training).unreliability
    results.withLock { $0[digest] = .some(result) }
    return result
  }

  /// The reason why exchanging the background is no reliable test: it reveals the class and depends on the objects,
  /// or the masks are too few to tell. It is `nil` if the test is reliable.
  package var unreliability: Edit.Obstacle? {
    // Synthetic images, which have no names, differ only in what was planted.
    guard !images.names.isEmpty, !images.format.masksMarkIrrelevantRegion else { return nil }
    guard let regions = sample(perClass: Self.imageCounts, appearances) else { return .uncheckedObjects }
    guard explainedClass(of: regions.map(\.classIndex), by: regions.map(\.value.rest)) > Self.minExplained else {
      return nil
    }
    // Within a class, since objects of different classes differ anyway.
    let isRelated = Dictionary(grouping: regions, by: \.classIndex).values.contains { members in
      regions[0].value.rest.indices.contains { property in
        Self.explainedVariance(of: members.map { $0.value.rest[property] }, by: members.map(\.value.object))
          > Self.minExplained
      }
    }
    return isRelated ? .relatedObjects : nil
  }

  /// Whether the class can be predicted from the look of the irrelevant regions, or from whether images have any.
  var irrelevantRegionsRevealClass: Bool {
    let counts = 5...100
    let presence = sample(perClass: counts, withMasks: false) { [images.hasIrrelevantPixels($0) ? 1.0 : 0] }
    let looks = sample(perClass: counts) {
      images.appearance(of: $0, ignoring: images.irrelevantPixels(of: $0).inverted)
    }
    return [images.format.masksMarkIrrelevantRegion ? presence : nil, looks].compactMap(\.self).contains {
      explainedClass(of: $0.map(\.classIndex), by: $0.map(\.value)) > Self.minExplained
    }
  }

  /// Measures some images of each class; `nil` if a class has too few that can be measured.
  private func sample<Value>(
    perClass counts: ClosedRange<Int>, withMasks: Bool = true, _ measure: (Int) -> Value?
  ) -> [(classIndex: Int, value: Value)]? {
    let classes = images.format.classes.indices
    let chosen = classes.flatMap { classIndex in
      let members = (0..<images.count).filter {
        images.classIndices[$0] == classIndex && (images.hasMask[$0] || !withMasks)
      }
      let count = min(members.count, counts.upperBound)
      return (0..<count).map { members[$0 * members.count / count] }
    }
    let values = Threads.map(chosen.count) { measure(chosen[$0]) }
    let regions = zip(chosen, values).compactMap { image, value in
      value.map { (classIndex: images.classIndices[image], value: $0) }
    }
    let areEnough = classes.allSatisfy { own in regions.count { $0.classIndex == own } >= counts.lowerBound }
    return areEnough ? regions : nil
  }

  private func explainedClass(of classes: [Int], by properties: [[Double]]) -> Double {
    let fractions = images.format.classes.indices.map { own in
      Self.explainedVariance(of: classes.map { $0 == own ? 1 : 0 }, by: properties)
    }
    return fractions.max() ?? 0
  }

  /// Returns the cross-validated R² of a linear regression.
  private static func explainedVariance(of values: [Double], by inputs: [[Double]]) -> Double {
    let mean = values.reduce(0, +) / Double(values.count)
    let errors = zip(values, crossValidatedPredictions(of: values, from: inputs)).map { $0 - $1 }
    let squaredErrors: Double = errors.reduce(0) { $0 + $1 * $1 }
    let squaredDeviations: Double = values.reduce(0) { $0 + ($1 - mean) * ($1 - mean) }
    return squaredDeviations > 0 ? 1 - squaredErrors / squaredDeviations : 0
  }

  /// The properties of an object and of its background; `nil` if one of them is tiny.
  private func appearances(of image: Int) -> (object: [Double], rest: [Double])? {
    let isIrrelevant = images.irrelevantPixels(of: image)
    guard let object = images.appearance(of: image, ignoring: isIrrelevant),
      let rest = images.appearance(of: image, ignoring: isIrrelevant.inverted)
    else { return nil }
    return (object + images.placement(ofObjectIn: image), rest)
  }
}
