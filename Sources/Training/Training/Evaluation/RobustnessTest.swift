import Autodiff
import Images
import Networks
import Randomness
import Studies

/// Measures accuracy after changes to the irrelevant regions of test images, on which a model should not rely.
package struct RobustnessTest {
  private let evaluator: Evaluator
  private let parameters: Parameters

  /// In all members, `image` is an index of these.
  let images: ImageDataset

  let seed: UInt64
  let editor: RegionEditor
  let channels: Int
  let hasIrrelevantRegion: [Bool]

  /// With artefact masks, these are all images: one without a mask has no artefact.
  let imagesWithKnownRegion: [Int]

  /// For each class, the images whose irrelevant regions are pasted into others: the correctly classified half with the
  /// highest confidence. If the model relies on irrelevant regions, it associates these with the class.
  private var sourceImages: [[Int]] = []

  /// - Parameter logits: those of each unchanged image.
  /// - Returns: `nil` unless there are irrelevant regions, and known ones in images of several classes.
  package init?(
    _ evaluator: Evaluator, _ parameters: Parameters, on images: ImageDataset, logits: [Float], seed: UInt64
  ) {
    let hasIrrelevantRegion = (0..<images.count).map(images.hasIrrelevantPixels)
    let known = (0..<images.count).filter { images.format.masksMarkIrrelevantRegion || hasIrrelevantRegion[$0] }
    guard hasIrrelevantRegion.contains(true), Set(known.map { images.classIndices[$0] }).count > 1 else { return nil }
    self.evaluator = evaluator
    self.parameters = parameters
    self.images = images
    self.hasIrrelevantRegion = hasIrrelevantRegion
    self.imagesWithKnownRegion = known
    self.seed = seed
    channels = evaluator.network.imageChannels
    editor = RegionEditor(images.format, channels: channels)
    let margins = margins(logits, Array(0..<images.count))
    sourceImages = images.format.classes.indices.map { classIndex in
      let imagesOfClass = known.filter { images.classIndices[$0] == classIndex }.sorted {
        (margins[$1], $0) < (margins[$0], $1)
      }
      let correctCount = imagesOfClass.count { margins[$0] > 0 }
      // At least one image, even if none is classified correctly.
      return Array(imagesOfClass.prefix(max((correctCount + 1) / 2, min(imagesOfClass.count, 1))))
    }
  }

  /// The accuracies, or the reason why they would be unreliable.
  package func run() throws -> Robustness {
    let misled = try withMisleadingRegions()
    let isCorrectWithoutArtefact = try areCorrectWithoutArtefact()
    let isCorrectWithArtefact = try areCorrectWithArtefact()
    if let doubt = try doubtAboutMaskCount ?? doubtAboutMaskConsistency(isCorrectWithoutArtefact, isCorrectWithArtefact)
      ?? doubtAboutHiddenObjects(misled.margins) ?? doubtAboutMaskCompleteness(misled.misleadingClasses)
    {
      return Robustness(robustAccuracy: nil, doubt: doubt)
    }
    return Robustness(
      robustAccuracy: misled.accuracy, accuracyRegionRemoved: isCorrectWithoutArtefact.map(balancedAccuracy),
      accuracyRegionAdded: isCorrectWithArtefact.map(balancedAccuracy))
  }

  /// The accuracy if each image gets the irrelevant region of an image of another class, and the margin of each of
  /// `imagesWithKnownRegion`. With more than two classes, a first pass uses regions of random other classes, and finds
  /// for each class the one whose regions reduce the accuracy most. The second pass uses only regions of that class.
  package func withMisleadingRegions() throws -> (accuracy: Double, margins: [Float], misleadingClasses: [Int]) {
    let classes = sourceImages.indices
    let sourceClasses = classes.filter { !sourceImages[$0].isEmpty }
    var chosenClasses: [Int] = []
    let margins = try marginsAfterExchange(imagesWithKnownRegion, "any") { image, random in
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

    func balancedAccuracy(_ margins: [Float]) -> Double {
      self.balancedAccuracy(margins.map { $0 > 0 })
    }

    // With two classes, there is only one other class.
    guard sourceClasses.count > 2 else { return (balancedAccuracy(margins), margins, misleadingClasses) }
    let worstMargins = try marginsAfterExchange(imagesWithKnownRegion, "worst") { image, _ in
      misleadingClasses[images.classIndices[image]]
    }
    return (balancedAccuracy(worstMargins), worstMargins, misleadingClasses)
  }

  /// Whether each image is classified correctly without its artefact; `nil` for object masks.
  private func areCorrectWithoutArtefact() throws -> [Bool]? {
    guard images.format.masksMarkIrrelevantRegion else { return nil }
    return try margins(imagesWithKnownRegion) { image, pixels in
      editor.remove(&pixels, region: images.irrelevantPixels(of: image))
    }.map { $0 > 0 }
  }

  /// Whether each image is classified correctly after images without an artefact got one; `nil` if all have one.
  private func areCorrectWithArtefact() throws -> [Bool]? {
    let imagesWithArtefact = imagesWithKnownRegion.filter { hasIrrelevantRegion[$0] }
    guard imagesWithArtefact.count < imagesWithKnownRegion.count else { return nil }
    return try margins(imagesWithKnownRegion) { image, pixels in
      guard !hasIrrelevantRegion[image] else { return }
      var random = RandomGenerator(seed: RandomGenerator.derive(seed, "added", "\(image)"))
      exchange(&pixels, of: image, with: imagesWithArtefact[random.uniform(below: imagesWithArtefact.count)])
    }.map { $0 > 0 }
  }

  /// The margin of each image with the irrelevant region of a random image in `sourceImages`.
  func marginsAfterExchange(
    _ indices: [Int], _ stream: String, _ extent: Extent = .exact, _ sourceClass: (Int, inout RandomGenerator) -> Int
  ) throws -> [Float] {
    try margins(indices) { image, pixels in
      var random = RandomGenerator(seed: RandomGenerator.derive(seed, "exchanged", stream, "\(image)"))
      let sources = sourceImages[sourceClass(image, &random)]
      exchange(&pixels, of: image, with: sources[random.uniform(below: sources.count)], extent)
    }
  }

  private func exchange(_ pixels: inout [Float], of image: Int, with source: Int, _ extent: Extent = .exact) {
    // With object masks, an enlarged irrelevant region of the source could include the edge of its object.
    let sourceExtent = images.format.masksMarkIrrelevantRegion ? extent : .exact
    editor.exchange(
      &pixels, region: region(of: image, extent),
      with: (images.pixels(of: [source], channels: channels).array, region(of: source, sourceExtent)))
  }

  private func balancedAccuracy(_ isCorrect: [Bool]) -> Double {
    Studies.balancedAccuracy(isCorrect, classes: imagesWithKnownRegion.map { images.classIndices[$0] })
  }

  func accuracy(_ margins: [Float]) -> Double {
    Double(margins.count { $0 > 0 }) / Double(max(margins.count, 1))
  }

  /// The margin of each image after its pixels were changed.
  func margins(_ indices: [Int], changing change: (Int, inout [Float]) -> Void) throws -> [Float] {
    var margins: [Float] = []
    for range in Evaluator.batchRanges(indices.count) {
      if range.lowerBound > 0, evaluator.isCancelled() { throw TrialTrainer.Cancelled() }
      let batch = indices[range]
      let values = batch.flatMap { image in
        var pixels = images.pixels(of: [image], channels: channels).array
        change(image, &pixels)
        return pixels
      }
      let pixels = Tensor([batch.count, images.format.height, images.format.width, channels], values)
      margins += self.margins(evaluator.network(pixels, parameters).logits.array, Array(batch))
    }
    return margins
  }

  /// The logit of each image's class minus the largest other logit: positive if the image is classified correctly.
  private func margins(_ logits: [Float], _ indices: [Int]) -> [Float] {
    let classCount = evaluator.network.classCount
    return indices.enumerated().map { row, image in
      let imageLogits = logits[row * classCount..<(row + 1) * classCount]
      let trueClass = imageLogits.startIndex + images.classIndices[image]
      let otherLogits = imageLogits.indices.filter { $0 != trueClass }.map { imageLogits[$0] }
      return imageLogits[trueClass] - (otherLogits.max() ?? 0)
    }
  }
}
