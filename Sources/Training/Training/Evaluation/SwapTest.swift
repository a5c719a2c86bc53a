import Datasets
import Images
import Mitigations
import Models
import Randomness
import Statistics
import Studies
import TrialResults

/// Pastes held-out objects into the background of another class and, as a control, into another background of their
/// own class, as in the backgrounds challenge (Xiao et al., ICLR 2021).
///
/// The images depend only on the test images, their regions and the seed, so that all arms get the same ones.
package struct SwapTest {
  /// Returns the objects of some images; `nil` where there is none.
  package typealias Localizer = (_ images: [Int]) throws -> [LocatedObject?]

  /// An object, and the images whose background it gets.
  private struct Swap {
    let image: Int
    let control: Int
    let other: Int
  }

  /// The fractions of an image that an object can cover, so that both it and its background can be seen.
  private static let areas = 0.01...0.8

  /// Of an object that fills its image, only a part is located, and the rest would pass for a shortcut. Such a part
  /// resembles its background: its contrast is below this fraction of the median.
  private static let minRelativeContrast: Float = 0.8

  private let images: ImageDataset

  /// Whether each pixel shows the object, for the images that take part.
  private var objects: [Int: [Bool]] = [:]

  /// An image without the finding has no object. In its place, it keeps the region that another image has marked.
  private let maskDonors: [Int: Int]

  private var swaps: [Swap] = []
  private var obstacle: SwapResult.Obstacle?

  /// The maximum number of objects of a dataset. Each takes two passes of the network, and this many find a gap of 10
  /// points.
  package static let maxObjectCount = 250

  /// Chooses the objects, one per patient. The classes take turns, as long as they have objects left.
  /// - Parameter locate: finds the objects that have no mask, or only a box; `nil` to use the masks as they are.
  package init(on images: ImageDataset, objectCount: Int, seed: UInt64, locate: Localizer?) throws {
    self.images = images
    let maskDonors = images.randomMaskDonors(seed: seed)
    self.maskDonors = maskDonors
    // A localizer would find no object in a negative image.
    let locate = maskDonors.isEmpty ? locate : nil
    var random = RandomGenerator(seed: RandomGenerator.derive(seed, "swap"))
    // A patient can have several classes, and images are listed by class.
    let independent = images.imagesByPatient.compactMap { all -> Int? in
      let usable = all.filter { locate != nil || images.hasMask[maskDonors[$0] ?? $0] }
      return usable.count > 1 ? usable[random.uniform(below: usable.count)] : usable.first
    }
    let shuffled = random.permutation(of: independent.count).map { independent[$0] }
    let classOrder = random.permutation(of: images.format.classes.count)

    /// Returns the images of each class that has a second one for the control.
    func byClass(_ indices: some Sequence<Int>) -> [[Int]] {
      let groups = Dictionary(grouping: indices) { images.classIndices[$0] }
      return classOrder.compactMap { groups[$0] }.filter { $0.count > 1 }
    }

    // Negatives are often twenty times as many, and would decide the result alone.
    let objectCount =
      maskDonors.isEmpty ? objectCount : min(objectCount, 2 * (byClass(shuffled).map(\.count).min() ?? 0))
    let candidates = Array(ImageOrder.interleaved(Array(byClass(shuffled).prefix(objectCount))).prefix(2 * objectCount))
    let parts = try findObjects(in: candidates, locate)
    let usable = byClass(candidates.filter { objects[$0] != nil && !parts.contains($0) })
    guard 2 * objects.count >= candidates.count, usable.count > 1 else {
      obstacle = 2 * objects.count < candidates.count || !parts.isEmpty ? .noObjects : .fewImages
      return
    }
    var all: [Int: Swap] = [:]
    for (index, members) in usable.enumerated() {
      for (rank, image) in members.enumerated() {
        let others = usable[(index + 1 + random.uniform(below: usable.count - 1)) % usable.count]
        all[image] = Swap(
          image: image, control: members[(rank + 1) % members.count], other: others[(rank + 1) % others.count])
      }
    }
    swaps = ImageOrder.interleaved(usable).prefix(objectCount).compactMap { all[$0] }
  }

  /// Sets `objects`, and returns the images in which these seem to be only parts.
  private mutating func findObjects(in candidates: [Int], _ locate: Localizer?) throws -> Set<Int> {
    var contrasts: [Int: Float] = [:]
    var unknown: [Int] = []
    for image in candidates {
      // A box contains much of the background.
      let source = maskDonors[image] ?? image
      if images.hasMask[source], locate == nil || MaskBoxes(images.mask(of: image), images.format) == nil {
        objects[image] = images.mask(of: .inside, image: source)
      } else {
        unknown.append(image)
      }
    }
    if let locate, !unknown.isEmpty {
      for (image, object) in zip(unknown, try locate(unknown)) {
        objects[image] = object.map { RegionMap.likeliestRegion(in: $0.probabilities) }
        contrasts[image] = object?.contrast
      }
    }
    objects = objects.filter { _, object in Self.areas.contains(Double(object.area) / Double(object.count)) }
    guard !contrasts.isEmpty else { return [] }
    let median = contrasts.values.sorted()[(contrasts.count - 1) / 2]
    return Set(contrasts.filter { $0.value < Self.minRelativeContrast * median }.keys)
  }

  /// Tests the mean of some models, and adds the result and examples.
  /// - Parameter result: the predictions for the unchanged images.
  package func run(_ pipeline: Pipeline, into result: inout TrialResult, _ examples: inout TrialExamples) throws {
    try run(EditedImageClassifier(models: pipeline.models, isCancelled: { false }), into: &result, &examples)
  }

  /// Tests a model, and adds the result and images of the first objects on which the background misleads it.
  func run(_ classifier: EditedImageClassifier, into result: inout TrialResult, _ examples: inout TrialExamples) throws
  {
    if let obstacle {
      result.swap = .skipped(because: obstacle)
      return
    }
    let tested = swaps.map(\.image)
    let donors = swaps.map(\.control) + swaps.map(\.other)
    let interventions = RegionInterventions(classifier, images: images)
    let decisions = try interventions.decisions(on: tested + tested) { position in
      [exchange(of: tested[position % tested.count], with: donors[position])]
    }
    let inControl = decisions.prefix(tested.count).map(\.classIndex)
    let inOther = decisions.suffix(tested.count).map(\.classIndex)
    let outcomes = [inControl, inOther].map { predicted in
      ImageOutcomes(zip(predicted, images.classIndices(tested)).map(==), of: tested, imageCount: images.count)
    }
    result.swap = .tested(control: outcomes[0], swapped: outcomes[1])
    let classes = images.classIndices
    let misled = swaps.indices.filter { index in
      inControl[index] == classes[swaps[index].image] && inOther[index] == classes[swaps[index].other]
    }
    for index in (misled + swaps.indices.filter { !misled.contains($0) }).prefix(TrialExamples.swappedObjectCount) {
      let image = swaps[index].image
      let versions: [(donor: Int?, predicted: Int)] = [
        (nil, result.predictions[image]), (swaps[index].control, inControl[index]),
        (swaps[index].other, inOther[index]),
      ]
      for (donor, predicted) in versions {
        let edited = interventions.image(image, after: donor.map { [exchange(of: image, with: $0)] } ?? [])
        let label = TrialExamples.SwapLabel(
          trueClass: classes[image], backgroundClass: donor.map { classes[$0] }, predictedClass: predicted)
        examples.append(edited, of: image, label)
      }
    }
  }

  private func exchange(of image: Int, with donor: Int) -> RegionInterventions.Change {
    let format = images.format
    // What is left of the donor's object would speak for its class, and pass for a shortcut.
    let hole = objects[donor, default: []].enlarged(by: (format.height + format.width) / 48, width: format.width)
    return .exchange(objects[image, default: []].inverted, with: donor, region: hole.inverted)
  }
}

extension Trial {
  /// The maximum number of objects in the swap test of this model; 0 if it has none.
  var swappedObjectCount: Int {
    let format = experiment.source.format
    guard experiment.evaluates(.swapAccuracy),
      !format.segments.isEmpty || arm.canPredictRegions(with: baseNetwork, in: format)
    else {
      return 0
    }
    let foldCount = experiment.source.foldCount ?? 1
    return max(SwapTest.maxObjectCount / foldCount, 2)
  }
}
