import Attribution
import Images
import Models
import Randomness
import Statistics

/// Measures accuracy after changes to the irrelevant regions of test images, on which a model should not rely.
package struct RobustnessTest {
  /// The maximum number of classes with which heads share the images of all pairs of classes. With more, most of these
  /// images would serve no head.
  package static let maxSharedClassCount = 5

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
  package init?(_ classifier: EditedImageClassifier, on images: ImageDataset, donors: RegionDonors, seed: UInt64) throws
  {
    let hasIrrelevantRegion = (0..<images.count).map(images.hasIrrelevantPixels)
    let known = (0..<images.count).filter(images.hasKnownIrrelevantRegion)
    guard hasIrrelevantRegion.contains(true), Set(images.classIndices(known)).count > 1 else { return nil }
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
  private var hasDonors: Bool {
    !sourcesWithRegion.isEmpty && imagesWithKnownRegion.allSatisfy { !sourceImages[images.classIndices[$0]].isEmpty }
  }

  /// The decisions on the edited images, or the reason why their accuracies would be unreliable.
  package func run() throws -> EditResult {
    guard hasDonors else { return EditResult(obstacle: .fewMasks) }
    let known = imagesWithKnownRegion
    let misled = try withMisleadingRegions()
    let withoutArtifact = try withoutArtifact()
    let withArtifact = try withArtifact()
    let obstacle: Edit.Obstacle? =
      try checkMaskCount()
      ?? checkMaskConsistency(withoutArtifact, withArtifact)
      ?? checkHiddenObjects(margins(misled.decisions, known))
      ?? checkMaskCompleteness(misled.misleadingClasses)
    var result = EditResult(obstacle: obstacle)
    guard obstacle == nil else { return result }
    // Generated images, which have no names, show their shortcut when they are unedited.
    let control =
      try images.names.isEmpty ? nil : exchanged(known, "control") { image, _ in images.classIndices[image] }
    let versions: [Quantity: [Decision]?] = [
      .robustAccuracy: misled.decisions, .robustControlAccuracy: control, .accuracyRegionRemoved: withoutArtifact,
      .accuracyRegionAdded: withArtifact,
    ]
    for case (let quantity, let decisions?) in versions {
      result.add(quantity, images: known, classes: decisions.map(\.classIndex))
    }
    return result
  }

  /// Returns the robust accuracy without any check of the masks; `nil` if the training images have no donors.
  package func accuracy() throws -> Double? {
    guard hasDonors else { return nil }
    let outcomes = Outcomes(try withMisleadingRegions().decisions, on: images, at: imagesWithKnownRegion)
    return Quantity.robustAccuracy.score(of: outcomes)?.value
  }

  /// Classifies each of `imagesWithKnownRegion` with the irrelevant region of a donor of another class. With more than
  /// two classes, a first pass uses regions of random other classes, and finds for each class the one whose regions
  /// reduce the accuracy most. The second pass uses only regions of that class.
  /// - Precondition: `hasDonors`.
  private func withMisleadingRegions() throws -> (decisions: [Decision], misleadingClasses: [Int]) {
    let known = imagesWithKnownRegion
    let sourceClasses = sourceImages.indices.filter { !sourceImages[$0].isEmpty }
    var chosenClasses: [Int] = []
    let decisions = try exchanged(known, "any") { image, random in
      let others = sourceClasses.filter { $0 != images.classIndices[image] }
      let chosenClass = others[random.uniform(below: others.count)]
      chosenClasses.append(chosenClass)
      return chosenClass
    }
    let outcomes = Outcomes(decisions, on: images, at: known)
    let misleadingClasses = outcomes.rowsByClass.map { rows -> Int in
      let accuracies = Dictionary(grouping: rows) { chosenClasses[$0] }.compactMapValues {
        outcomes.subset($0).accuracy?.value
      }
      // `sourceClasses[0]` is for classes without images, and therefore has no effect.
      return accuracies.min { ($0.value, $0.key) < ($1.value, $1.key) }?.key ?? sourceClasses[0]
    }
    // With two classes, there is only one other class.
    guard sourceClasses.count > 2 else { return (decisions, misleadingClasses) }
    return (try exchanged(known, "worst", misleadingClasses: misleadingClasses), misleadingClasses)
  }

  /// Classifies each image without its artifact; `nil` for object masks.
  private func withoutArtifact() throws -> [Decision]? {
    guard images.format.masksMarkIrrelevantRegion else { return nil }
    return try decisions(imagesWithKnownRegion) { [.remove(images.irrelevantPixels(of: $0))] }
  }

  /// Classifies each image after those without an artifact got one; `nil` if all have one.
  private func withArtifact() throws -> [Decision]? {
    guard imagesWithKnownRegion.contains(where: { !hasIrrelevantRegion[$0] }) else { return nil }
    return try decisions(imagesWithKnownRegion) { image in
      guard !hasIrrelevantRegion[image] else { return [] }
      var random = RandomGenerator(seed: RandomGenerator.derive(seed, "added", "\(image)"))
      return [exchange(of: image, with: sourcesWithRegion[random.uniform(below: sourcesWithRegion.count)])]
    }
  }

  /// Classifies each image with the irrelevant region of a random image in `sourceImages`.
  func exchanged(
    _ indices: [Int], _ stream: String, _ extent: Extent = .exact, _ sourceClass: (Int, inout RandomGenerator) -> Int
  ) throws -> [Decision] {
    let donors = indices.map { image in
      var random = RandomGenerator(seed: RandomGenerator.derive(seed, "exchanged", stream, "\(image)"))
      let sources = sourceImages[sourceClass(image, &random)]
      return sources[random.uniform(below: sources.count)]
    }
    return try interventions.decisions(on: indices) { [exchange(of: indices[$0], with: donors[$0], extent)] }
  }

  /// Classifies each image with a region of the class that misleads the model most about the image's class.
  ///
  /// These classes differ between heads. Heads that share their images therefore classify those of all pairs of
  /// classes, and take the decisions that they need.
  func exchanged(_ indices: [Int], _ stream: String, _ extent: Extent = .exact, misleadingClasses: [Int]) throws
    -> [Decision]
  {
    let classes = sourceImages.indices.filter { !sourceImages[$0].isEmpty }
    guard interventions.classifier.shared != nil, classes.count <= Self.maxSharedClassCount else {
      var unshared = self
      unshared.interventions.classifier.shared = nil
      return try unshared.exchanged(indices, stream, extent) { image, _ in misleadingClasses[images.classIndices[image]]
      }
    }

    func otherClasses(of image: Int) -> [Int] { classes.filter { $0 != images.classIndices[image] } }

    let byRank = try (0..<classes.count - 1).map { rank in
      try exchanged(indices, stream, extent) { image, _ in otherClasses(of: image)[rank] }
    }
    return indices.enumerated().map { position, image in
      byRank[otherClasses(of: image).firstIndex(of: misleadingClasses[images.classIndices[image]]) ?? 0][position]
    }
  }

  private func exchange(of image: Int, with source: Int, _ extent: Extent = .exact) -> RegionInterventions.Change {
    // With object masks, an enlarged irrelevant region of the source could include the edge of its object.
    let sourceExtent = images.format.masksMarkIrrelevantRegion ? extent : .exact
    return .exchange(
      extent.region(of: image, in: images), with: source, region: sourceExtent.region(of: source, in: training))
  }

  /// Classifies each image after its changes.
  func decisions(_ indices: [Int], after changes: @escaping (_ image: Int) -> [RegionInterventions.Change]) throws
    -> [Decision]
  {
    try interventions.decisions(on: indices) { changes(indices[$0]) }
  }

  func margins(_ decisions: [Decision], _ indices: [Int]) -> [Float] {
    zip(decisions, indices).map { $0.margin(of: images.classIndices[$1]) }
  }
}
