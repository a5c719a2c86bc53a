import Datasets
import Images
import Mitigations
import Models
import Randomness
import Statistics
import Studies
import TrialResults

/// Pastes held-out objects into the background of a training image of another class and, as a control, into that of a
/// training image of their own class, as in the backgrounds challenge (Xiao et al., ICLR 2021).
///
/// The images depend only on the dataset, its regions and the seed, so that all arms get the same ones.
package struct SwapTest {
  /// Returns the objects of some images; `nil` where there is none.
  package typealias Localizer = (_ images: [Int]) throws -> [LocatedObject?]

  /// Some images, and what finds their objects if they have no mask or only a box; `nil` to use the masks as they are.
  package typealias Source = (images: ImageDataset, locate: Localizer?)

  /// The box that counts as the object of every image.
  struct Center {
    let box: CenterBox

    /// Whether the images still have their black bars, within which the box then lies.
    let isPadded: Bool

    func pixels(of image: Int, in images: ImageDataset) -> PixelRectangle {
      let whole = PixelRectangle(rows: 0..<images.format.height, columns: 0..<images.format.width)
      return box.pixels(in: isPadded ? images.scan(of: image) : whole)
    }
  }

  /// An object, and the `backgrounds` that it gets.
  private struct Swap {
    let image: Int
    let control: Int
    let other: Int
  }

  private let center: Center?
  private let sample: ObjectSample
  private var backgrounds: ObjectSample
  private var images: ImageDataset { sample.images }
  private var swaps: [Swap] = []
  private var obstacle: SwapResult.Obstacle?

  /// The maximum number of objects of a dataset. Each takes two passes of the network, and this many find a gap of 10
  /// points.
  package static let maxObjectCount = 250

  /// - Parameters:
  ///   - training: `nil` if the model's training images are unknown. The tested images then exchange their own
  ///     backgrounds, which reveals only a shortcut that they share with the training images.
  ///   - centerBox: the box that counts as the object of every image; `nil` for the objects of the sources.
  ///   - isPadded: whether the images may have black bars, which their preparation has not cut off.
  package init(
    on tested: Source, training: Source?, centerBox: CenterBox? = nil, isPadded: Bool = false, objectCount: Int,
    seed: UInt64
  ) throws {
    center = centerBox.map { Center(box: $0, isPadded: isPadded) }
    var random = RandomGenerator(seed: RandomGenerator.derive(seed, "swap"))
    sample = try ObjectSample(
      of: tested, center: center, classes: nil, objectCount: objectCount, seed: seed, &random)
    backgrounds = sample
    if let training, sample.obstacle == nil {
      let classes = sample.imagesByClass.map { tested.images.classIndices[$0[0]] }
      backgrounds = try ObjectSample(
        of: training, center: center, classes: classes, objectCount: objectCount, seed: seed, &random)
    }
    obstacle = backgrounds.obstacle
    guard obstacle == nil else { return }
    let donors = backgrounds.imagesByClass
    let donorClasses = donors.map { backgrounds.images.classIndices[$0[0]] }
    var all: [Int: Swap] = [:]
    for members in sample.imagesByClass {
      guard let index = donorClasses.firstIndex(of: images.classIndices[members[0]]) else { continue }
      let own = donors[index]
      for (rank, image) in members.enumerated() {
        let others = donors[(index + 1 + random.uniform(below: donors.count - 1)) % donors.count]
        all[image] = Swap(image: image, control: own[(rank + 1) % own.count], other: others[(rank + 1) % others.count])
      }
    }
    swaps = Array(ImageOrder.interleaved(sample.imagesByClass).compactMap { all[$0] }.prefix(sample.objectCount))
  }

  /// Tests the mean of some models, and adds the result and examples.
  /// - Parameter result: the predictions for the unchanged images.
  package func run(_ pipeline: Pipeline, into result: inout TrialResult, _ examples: inout TrialExamples) throws {
    try run(EditedImageClassifier(models: pipeline.models, isCancelled: { false }), into: &result, &examples)
  }

  /// Returns a model's accuracy in the backgrounds of other classes; `nil` if the test cannot run.
  func accuracy(of classifier: EditedImageClassifier) throws -> Double? {
    guard obstacle == nil, !swaps.isEmpty else { return nil }
    let tested = swaps.map(\.image)
    let decisions = try RegionInterventions(classifier, images: images, donors: backgrounds.images)
      .decisions(on: tested) { [exchange(of: tested[$0], with: swaps[$0].other)] }
    return Double(zip(decisions, images.classIndices(tested)).count { $0.classIndex == $1 }) / Double(tested.count)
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
    let interventions = RegionInterventions(classifier, images: images, donors: backgrounds.images)
    // A model that sees only the center gets the same pixels with any border.
    let ignoresEdits = center?.isPadded == false && classifier.models.allSatisfy { $0.centerBox == center?.box }
    let predictions =
      try ignoresEdits
      ? (tested + tested).map { result.predictions[$0] }
      : interventions.decisions(on: tested + tested) { [exchange(of: tested[$0 % tested.count], with: donors[$0])] }
        .map(\.classIndex)
    let inControl = Array(predictions.prefix(tested.count))
    let inOther = Array(predictions.suffix(tested.count))
    result.swap = outcome(of: predictions)
    if let center, !ignoresEdits {
      let mirrored = try interventions.decisions(on: tested + tested) { position in
        let border = sample.objects[tested[position % tested.count], default: []].inverted
        return [
          .mirror(border, of: donors[position], center: center.pixels(of: donors[position], in: backgrounds.images))
        ]
      }
      result.mirroredSwap = outcome(of: mirrored.map(\.classIndex))
    }
    let classes = images.classIndices
    let donorClasses = backgrounds.images.classIndices
    let misled = swaps.indices.filter { index in
      inControl[index] == classes[swaps[index].image] && inOther[index] == donorClasses[swaps[index].other]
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
          trueClass: classes[image], backgroundClass: donor.map { donorClasses[$0] }, predictedClass: predicted)
        examples.append(edited, of: image, label)
      }
    }
  }

  /// - Parameter predictions: the class of each swap with its control, and then of each with the other class.
  private func outcome(of predictions: [Int]) -> SwapResult {
    let tested = swaps.map(\.image)
    let outcomes = [predictions.prefix(tested.count), predictions.suffix(tested.count)].map { predicted in
      ImageOutcomes(zip(predicted, images.classIndices(tested)).map(==), of: tested, imageCount: images.count)
    }
    return .tested(control: outcomes[0], swapped: outcomes[1])
  }

  private func exchange(of image: Int, with donor: Int) -> RegionInterventions.Change {
    let format = images.format
    // What is left of the donor's object would speak for its class, and pass for a shortcut. A box leaves nothing.
    let object = backgrounds.objects[donor, default: []]
    let hole = center == nil ? object.enlarged(by: (format.height + format.width) / 48, width: format.width) : object
    return .exchange(sample.objects[image, default: []].inverted, with: donor, region: hole.inverted)
  }
}

extension Trial {
  /// The maximum number of objects in the swap test of this model; 0 if it has none.
  var swappedObjectCount: Int {
    let region = experiment.source.region
    guard experiment.evaluates(.swapAccuracy),
      region != .attention || arm.canPredictRegions(with: baseNetwork, from: region)
    else { return 0 }
    let foldCount = experiment.source.foldCount ?? 1
    return max(SwapTest.maxObjectCount / foldCount, 2)
  }
}
