import Attribution
import Datasets
import Images
import Mitigations
import Models
import Randomness
import Statistics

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
  private var obstacle: Edit.Obstacle?

  /// The number of objects that are shown, each in three backgrounds.
  package static let exampleCount = 2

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

  /// Returns a model's accuracy in the backgrounds of other classes; `nil` if the test cannot run.
  package func accuracy(of classifier: EditedImageClassifier) throws -> Double? {
    guard obstacle == nil, !swaps.isEmpty else { return nil }
    let tested = swaps.map(\.image)
    let decisions = try RegionInterventions(classifier, images: images, donors: backgrounds.images)
      .decisions(on: tested) { [exchange(of: tested[$0], with: swaps[$0].other)] }
    return Quantity.swapAccuracy.score(of: Outcomes(decisions, on: images, at: tested))?.value
  }

  /// Tests a model. The examples are the first objects on which the background misleads it.
  /// - Parameter unedited: the class that it predicts for each unedited image.
  package func run(_ classifier: EditedImageClassifier, predictedClasses unedited: [Int]) throws -> EditResult {
    guard obstacle == nil else { return EditResult(obstacle: obstacle) }
    let tested = swaps.map(\.image)
    let donors = swaps.map(\.control) + swaps.map(\.other)
    let interventions = RegionInterventions(classifier, images: images, donors: backgrounds.images)
    let isUnseen = center?.isPadded == false && classifier.models.allSatisfy { $0.centerBox == center?.box }
    var result = EditResult(obstacle: isUnseen ? .unseen : nil)

    /// Classifies each object with the background of its own class, and then each with that of the other class.
    func add(_ quantities: [Quantity], change: @escaping (_ image: Int, _ donor: Int) -> RegionInterventions.Change)
      throws -> [Int]
    {
      let both = tested + tested
      let classes =
        try isUnseen
        ? both.map { unedited[$0] }
        : interventions.decisions(on: both) { [change(both[$0], donors[$0])] }.map(\.classIndex)
      result.add(quantities[0], images: tested, classes: classes.prefix(tested.count))
      result.add(quantities[1], images: tested, classes: classes.suffix(tested.count))
      return classes
    }

    let predicted = try add([.swapControlAccuracy, .swapAccuracy], change: exchange)
    if let center, !isUnseen {
      _ = try add(Quantity.mirrorAccuracies) { image, donor in
        let border = sample.objects[image, default: []].inverted
        return .mirror(border, of: donor, center: center.pixels(of: donor, in: backgrounds.images))
      }
    }
    let donorClasses = backgrounds.images.classIndices(donors)
    let misled = swaps.indices.filter { [$0, $0 + swaps.count].allSatisfy { predicted[$0] == donorClasses[$0] } }
    for index in (misled + swaps.indices.filter { !misled.contains($0) }).prefix(Self.exampleCount) {
      let image = tested[index]
      for position in [nil, index, index + swaps.count] {
        let label = SwapExample.Label(
          trueClass: images.classIndices[image], backgroundClass: position.map { donorClasses[$0] },
          predictedClass: position.map { predicted[$0] } ?? unedited[image])
        let edited = interventions.image(image, after: position.map { [exchange(of: image, with: donors[$0])] } ?? [])
        result.examples.append(SwapExample(image: image, edited: edited, label: label))
      }
    }
    return result
  }

  private func exchange(of image: Int, with donor: Int) -> RegionInterventions.Change {
    let format = images.format
    // What is left of the donor's object would speak for its class, and pass for a shortcut. A box leaves nothing.
    let object = backgrounds.objects[donor, default: []]
    let hole = center == nil ? object.enlarged(by: (format.height + format.width) / 48, width: format.width) : object
    return .exchange(sample.objects[image, default: []].inverted, with: donor, region: hole.inverted)
  }
}

/// An image of the swap test that reports show.
package struct SwapExample {
  package struct Label: Codable, Sendable, Equatable {
    package let trueClass: Int

    /// The class of the image from which the background comes; `nil` for the unedited image.
    package let backgroundClass: Int?

    package let predictedClass: Int

    package var classes: [Int] { [trueClass, backgroundClass, predictedClass].compactMap(\.self) }
  }

  /// The index among the test images.
  package let image: Int

  /// A dataset with a single image.
  package let edited: ImageDataset

  package let label: Label
}
