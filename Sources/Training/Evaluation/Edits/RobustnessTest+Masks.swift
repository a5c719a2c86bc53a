import Images
import Randomness
import Statistics

/// Checks of the masks. Each returns a reason to doubt the accuracies, or `nil` if it finds none.
extension RobustnessTest {
  /// The number of masks that a class needs, unless all images of the class have a mask.
  private static let minImagesPerClass = 5

  /// The maximum number of images that are checked. Each of them is classified several times.
  private static let maxCheckedImages = 1000

  /// The difference of accuracies above which masks are considered wrong.
  private static let tolerance = 0.1

  /// The difference between `robustAccuracy` and the true accuracy that hidden parts of objects may cause.
  private static let maxHiddenAccuracy = 0.03

  func checkMaskCount() -> Edit.Obstacle? {
    for set in [images, training] {
      for members in Dictionary(grouping: 0..<set.count, by: { set.classIndices[$0] }).values {
        let known = members.lazy.filter(set.hasKnownIrrelevantRegion).count
        if known < min(members.count, Self.minImagesPerClass) { return .fewMasks }
      }
    }
    return nil
  }

  /// Checks whether artifacts can be removed and added without a trace: the accuracy on changed images is then the same
  /// as on unchanged ones. Both parameters have an element for each of `imagesWithKnownRegion`.
  func checkMaskConsistency(_ removed: [Decision]?, _ added: [Decision]?) throws -> Edit.Obstacle? {
    guard let removed, let added else { return nil }
    for classIndex in images.format.classes.indices {
      let positions = imagesWithKnownRegion.indices.filter {
        images.classIndices[imagesWithKnownRegion[$0]] == classIndex
      }
      let withArtifact = positions.filter { hasIrrelevantRegion[imagesWithKnownRegion[$0]] }
      let withoutArtifact = positions.filter { !hasIrrelevantRegion[imagesWithKnownRegion[$0]] }

      /// Whether the accuracies on the two groups differ by significantly more than the tolerance.
      func differ(_ decisions: [Decision]) throws -> Bool {
        guard !withArtifact.isEmpty, !withoutArtifact.isEmpty else { return false }
        let rates = try [withArtifact, withoutArtifact].map { group in
          try rateInterval(group.count { decisions[$0].classIndex == classIndex }, of: group.count, confidence: 0.99)
            .estimate
        }
        guard let difference = Drop(from: rates[0], to: rates[1])?.interval else { return false }
        return difference.lower > Self.tolerance || difference.upper < -Self.tolerance
      }

      if try differ(removed) || differ(added) { return .missedArtifacts }
    }
    return nil
  }

  /// Checks whether artifacts hide what the model classifies by. To estimate the effect, a region of the same shape is
  /// also removed from another image of the class, and the loss of margin is added to `misledMargins`.
  func checkHiddenObjects(_ misledMargins: [Float]) throws -> Edit.Obstacle? {
    guard images.format.masksMarkIrrelevantRegion else { return nil }
    let positions = Array(
      imagesWithKnownRegion.indices.filter { hasIrrelevantRegion[imagesWithKnownRegion[$0]] }
        .prefix(Self.maxCheckedImages))
    let imagesWithArtifact = positions.map { imagesWithKnownRegion[$0] }
    /// The images of each class that have no artifact, or all images of the class if these are too few.
    let candidates = images.format.classes.indices.map { classIndex in
      let imagesOfClass = imagesWithKnownRegion.filter { images.classIndices[$0] == classIndex }
      let withoutArtifact = imagesOfClass.filter { !hasIrrelevantRegion[$0] }
      return withoutArtifact.count < Self.minImagesPerClass ? imagesOfClass : withoutArtifact
    }

    /// Returns a change that replaces an image by a random other image of its class.
    func substitution(of image: Int) -> RegionInterventions.Change {
      var random = RandomGenerator(seed: RandomGenerator.derive(seed, "hidden", "\(image)"))
      let candidates = candidates[images.classIndices[image]]
      return .substitute(candidates[random.uniform(below: candidates.count)])
    }

    let complete = try margins(decisions(imagesWithArtifact) { [substitution(of: $0)] }, imagesWithArtifact)
    let withHole = try decisions(imagesWithArtifact) { image in
      [substitution(of: image), .remove(images.irrelevantPixels(of: image))]
    }
    let incomplete = margins(withHole, imagesWithArtifact)
    let measured = positions.map { misledMargins[$0] }
    let corrected = measured.indices.map { measured[$0] + complete[$0] - incomplete[$0] }
    let shareOfImages = Double(hasIrrelevantRegion.count { $0 }) / Double(imagesWithKnownRegion.count)
    let gain = Double(corrected.count { $0 > 0 } - measured.count { $0 > 0 }) / Double(max(measured.count, 1))
    return gain * shareOfImages > Self.maxHiddenAccuracy ? .hiddenObjects : nil
  }

  /// Checks whether slightly larger regions of another class, but not of the same one, mislead the model far more.
  func checkMaskCompleteness(_ misleadingClasses: [Int]) throws -> Edit.Obstacle? {
    let checkedImages = Array(imagesWithKnownRegion.prefix(Self.maxCheckedImages))
    // Most object masks are never enlarged.
    guard
      checkedImages.contains(where: {
        images.enlargedIrrelevantPixels(of: $0).area != images.irrelevantPixels(of: $0).area
      })
    else { return nil }

    /// The accuracy with regions of the same class minus that with regions of another class.
    func reliance(_ extent: Extent) throws -> Double {
      let other = try exchanged(checkedImages, "checked", extent, misleadingClasses: misleadingClasses)
      let same = try exchanged(checkedImages, "checked", extent) { image, _ in images.classIndices[image] }
      let accuracies = [same, other].map { Outcomes($0, on: images, at: checkedImages).accuracy?.value ?? 0 }
      return accuracies[0] - accuracies[1]
    }

    let excess = try reliance(.enlarged) - reliance(.exact)
    guard excess > Self.tolerance else { return nil }
    // The area around an artifact belongs to the shortcut only if it reveals more than a region elsewhere.
    if images.format.masksMarkIrrelevantRegion {
      let relianceElsewhere = try reliance(.enlargedAndShifted)
      guard excess - relianceElsewhere > Self.tolerance else { return nil }
    }
    return .missedShortcut
  }

  /// The pixels of an image that are exchanged.
  enum Extent {
    case exact
    case enlarged

    /// The enlarged region moved by half of the image's height and width.
    case enlargedAndShifted

    func region(of image: Int, in images: ImageDataset) -> [Bool] {
      switch self {
      case .exact: images.irrelevantPixels(of: image)
      case .enlarged: images.enlargedIrrelevantPixels(of: image)
      case .enlargedAndShifted: images.enlargedIrrelevantPixels(of: image).shiftedByHalf(width: images.format.width)
      }
    }
  }
}
