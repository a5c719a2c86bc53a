import Images
import Models
import Randomness
import Statistics
import Studies
import TrialResults

/// Measures accuracy after changes to the irrelevant regions of test images, on which a model should not rely.
package struct RobustnessTest {
  /// The maximum number of classes with which heads share the images of all pairs of classes. With more, most of these
  /// images would serve no head.
  static let maxSharedClassCount = 5

  private var interventions: RegionInterventions

  /// The test images. In all members, `image` is an index of these.
  let images: ImageDataset

  let seed: UInt64
  let hasIrrelevantRegion: [Bool]

  /// The images whose irrelevant region is known.
  let imagesWithKnownRegion: [Int]

  /// The training images. A `source` is an index of these.
  let training: ImageDataset

  /// The `RegionDonors` of each class, and those of any class that have an irrelevant region.
  private let sourceImages: [[Int]]
  private let sourcesWithRegion: [Int]

  /// - Returns: `nil` unless there are irrelevant regions, and known ones in images of several classes.
  package init?(_ model: TrainedModel, on images: ImageDataset, donors: RegionDonors, seed: UInt64) throws {
    try self.init(
      EditedImageClassifier(models: [model], isCancelled: { false }), on: images, donors: donors, seed: seed)
  }

  init?(_ classifier: EditedImageClassifier, on images: ImageDataset, donors: RegionDonors, seed: UInt64) throws {
    guard let (hasIrrelevantRegion, known) = Self.regions(of: images) else { return nil }
    training = donors.training.images
    interventions = RegionInterventions(classifier, images: images, donors: training)
    self.images = images
    self.hasIrrelevantRegion = hasIrrelevantRegion
    self.imagesWithKnownRegion = known
    self.seed = seed
    (sourceImages, sourcesWithRegion) = try donors.choose(by: classifier, seed: seed)
  }

  /// Whether the training images show which regions go with each of the tested classes. Nothing can be measured
  /// otherwise.
  var hasDonors: Bool {
    !sourcesWithRegion.isEmpty && imagesWithKnownRegion.allSatisfy { !sourceImages[images.classIndices[$0]].isEmpty }
  }

  /// Returns whether a test of some images can be created.
  static func applies(to images: ImageDataset) -> Bool {
    regions(of: images) != nil
  }

  /// Returns `hasIrrelevantRegion` and `imagesWithKnownRegion`; `nil` if they allow no test.
  private static func regions(of images: ImageDataset) -> (hasIrrelevantRegion: [Bool], known: [Int])? {
    let hasIrrelevantRegion = (0..<images.count).map(images.hasIrrelevantPixels)
    let known = (0..<images.count).filter(images.hasKnownIrrelevantRegion)
    guard hasIrrelevantRegion.contains(true), Set(known.map { images.classIndices[$0] }).count > 1 else { return nil }
    return (hasIrrelevantRegion, known)
  }

  /// The accuracies, or the reason why they would be unreliable.
  package func run() throws -> Robustness {
    guard hasDonors else { return Robustness(.unreliable(.fewMasks)) }
    let misled = try withMisleadingRegions()
    let isCorrectWithoutArtifact = try areCorrectWithoutArtifact()
    let isCorrectWithArtifact = try areCorrectWithArtifact()
    let unreliability: Robustness.Unreliability? =
      try checkMaskCount()
      ?? checkMaskConsistency(isCorrectWithoutArtifact, isCorrectWithArtifact)
      ?? checkHiddenObjects(misled.margins)
      ?? checkMaskCompleteness(misled.misleadingClasses)
    if let unreliability { return Robustness(.unreliable(unreliability)) }
    var robustness = Robustness(
      .measured(misled.accuracy), accuracyRegionRemoved: isCorrectWithoutArtifact.map(balancedAccuracy),
      accuracyRegionAdded: isCorrectWithArtifact.map(balancedAccuracy))
    // Generated images, which have no names, are compared over models only.
    guard !images.names.isEmpty else { return robustness }
    let isCorrect: [Metric.Quantity: [Bool]?] = [
      .robustAccuracy: misled.margins.map { $0 > 0 }, .accuracyRegionRemoved: isCorrectWithoutArtifact,
      .accuracyRegionAdded: isCorrectWithArtifact,
    ]
    robustness.outcomes = isCorrect.compactMapValues { outcomes in
      outcomes.map { ImageOutcomes($0, of: imagesWithKnownRegion, imageCount: images.count) }
    }
    let control = try marginsAfterExchange(imagesWithKnownRegion, "control") { image, _ in images.classIndices[image] }
    robustness.controlOutcomes = ImageOutcomes(
      control.map { $0 > 0 }, of: imagesWithKnownRegion, imageCount: images.count)
    return robustness
  }

  /// The accuracy if each image gets the irrelevant region of a donor of another class, and the margin of each of
  /// `imagesWithKnownRegion`. With more than two classes, a first pass uses regions of random other classes, and finds
  /// for each class the one whose regions reduce the accuracy most. The second pass uses only regions of that class.
  /// - Precondition: `hasDonors`.
  package func withMisleadingRegions() throws -> (accuracy: Double, margins: [Float], misleadingClasses: [Int]) {
    let classes = sourceImages.indices
    let sourceClasses = classes.filter { !sourceImages[$0].isEmpty }
    var chosenClasses: [Int] = []
    var margins = try marginsAfterExchange(imagesWithKnownRegion, "any") { image, random in
      let others = sourceClasses.filter { $0 != images.classIndices[image] }
      let chosenClass = others[random.uniform(below: others.count)]
      chosenClasses.append(chosenClass)
      return chosenClass
    }
    let misleadingClasses = classes.map { classIndex -> Int in
      var accuracies: [Int: Mean] = [:]
      for (position, image) in imagesWithKnownRegion.enumerated() where images.classIndices[image] == classIndex {
        accuracies[chosenClasses[position], default: Mean()].add(margins[position] > 0 ? 1 : 0)
      }
      // `sourceClasses[0]` is for classes without images, and therefore has no effect.
      return accuracies.min { ($0.value.value, $0.key) < ($1.value.value, $1.key) }?.key ?? sourceClasses[0]
    }

    // With two classes, there is only one other class.
    if sourceClasses.count > 2 {
      margins = try marginsAfterExchange(imagesWithKnownRegion, "worst", misleadingClasses: misleadingClasses)
    }
    return (balancedAccuracy(margins.map { $0 > 0 }), margins, misleadingClasses)
  }

  /// Whether each image is classified correctly without its artifact; `nil` for object masks.
  private func areCorrectWithoutArtifact() throws -> [Bool]? {
    guard images.format.masksMarkIrrelevantRegion else { return nil }
    return try margins(imagesWithKnownRegion) { [.remove(images.irrelevantPixels(of: $0))] }.map { $0 > 0 }
  }

  /// Whether each image is classified correctly after images without an artifact got one; `nil` if all have one.
  private func areCorrectWithArtifact() throws -> [Bool]? {
    guard imagesWithKnownRegion.contains(where: { !hasIrrelevantRegion[$0] }) else { return nil }
    return try margins(imagesWithKnownRegion) { image in
      guard !hasIrrelevantRegion[image] else { return [] }
      var random = RandomGenerator(seed: RandomGenerator.derive(seed, "added", "\(image)"))
      return [exchange(of: image, with: sourcesWithRegion[random.uniform(below: sourcesWithRegion.count)])]
    }.map { $0 > 0 }
  }

  /// The margin of each image with the irrelevant region of a random image in `sourceImages`.
  func marginsAfterExchange(
    _ indices: [Int], _ stream: String, _ extent: Extent = .exact, _ sourceClass: (Int, inout RandomGenerator) -> Int
  ) throws -> [Float] {
    let donors = indices.map { image in
      var random = RandomGenerator(seed: RandomGenerator.derive(seed, "exchanged", stream, "\(image)"))
      let sources = sourceImages[sourceClass(image, &random)]
      return sources[random.uniform(below: sources.count)]
    }
    let decisions = try interventions.decisions(on: indices) { [exchange(of: indices[$0], with: donors[$0], extent)] }
    return margins(decisions, indices)
  }

  /// The margin of each image with a region of the class that misleads the model most about the image's class.
  ///
  /// These classes differ between heads. Heads that share their images therefore classify those of all pairs of
  /// classes, and take the margins that they need.
  func marginsAfterExchange(
    _ indices: [Int], _ stream: String, _ extent: Extent = .exact, misleadingClasses: [Int]
  ) throws -> [Float] {
    let classes = sourceImages.indices.filter { !sourceImages[$0].isEmpty }
    guard interventions.classifier.shared != nil, classes.count <= Self.maxSharedClassCount else {
      var unshared = self
      unshared.interventions.classifier.shared = nil
      return try unshared.marginsAfterExchange(indices, stream, extent) { image, _ in
        misleadingClasses[images.classIndices[image]]
      }
    }
    var margins = [Float](repeating: 0, count: indices.count)
    for rank in 0..<classes.count - 1 {
      func otherClass(of image: Int) -> Int {
        classes.filter { $0 != images.classIndices[image] }[rank]
      }

      let all = try marginsAfterExchange(indices, stream, extent) { image, _ in otherClass(of: image) }
      for (position, image) in indices.enumerated()
      where otherClass(of: image) == misleadingClasses[images.classIndices[image]] {
        margins[position] = all[position]
      }
    }
    return margins
  }

  private func exchange(of image: Int, with source: Int, _ extent: Extent = .exact) -> RegionInterventions.Change {
    // With object masks, an enlarged irrelevant region of the source could include the edge of its object.
    let sourceExtent = images.format.masksMarkIrrelevantRegion ? extent : .exact
    return .exchange(
      extent.region(of: image, in: images), with: source, region: sourceExtent.region(of: source, in: training))
  }

  private func balancedAccuracy(_ isCorrect: [Bool]) -> Double {
    TrialResults.balancedAccuracy(isCorrect, classes: imagesWithKnownRegion.map { images.classIndices[$0] })
  }

  func accuracy(_ margins: [Float]) -> Double {
    Double(margins.count { $0 > 0 }) / Double(max(margins.count, 1))
  }

  /// The margin of each image after its changes.
  func margins(_ indices: [Int], after changes: @escaping (_ image: Int) -> [RegionInterventions.Change]) throws
    -> [Float]
  {
    margins(try interventions.decisions(on: indices) { changes(indices[$0]) }, indices)
  }

  private func margins(_ decisions: [Decision], _ indices: [Int]) -> [Float] {
    zip(decisions, indices).map { $0.margin(of: images.classIndices[$1]) }
  }
}
