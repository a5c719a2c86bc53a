import Images
import Kernels
import Models
import Randomness
import Statistics

/// The training images whose irrelevant regions a `RobustnessTest` pastes into held-out images.
///
/// A model can only have learned the association of the training images. In the held-out images, the same regions may
/// go with other classes, or with none.
package struct RegionDonors {
  package enum Selection: Sendable {
    case all

    /// The correctly classified half with the highest confidence. These have the shortcut even if other images of their
    /// class lack it. For heads on frozen layers, the probe of their `SharedEvaluation` classifies them.
    case typical

    /// Without a shortcut in the training images, typical donors would only be those whose noise sways the model most.
    package init(for training: ImageDataset) {
      self = RelatedObjects(training).irrelevantRegionsRevealClass ? .typical : .all
    }
  }

  package let training: BatchedImages
  let selection: Selection

  package init(_ training: BatchedImages, selection: Selection) {
    self.training = training
    self.selection = selection
  }

  /// The number of candidates of each class. They are few, since they may be classified after every epoch.
  package static func maxCountPerClass(classCount: Int) -> Int {
    max(200 / classCount, 10)
  }

  /// Returns the donors of each class, and some images of any class that have an irrelevant region.
  func choose(by classifier: EditedImageClassifier, seed: UInt64) throws -> (byClass: [[Int]], withRegion: [Int]) {
    let images = training.images
    var random = RandomGenerator(seed: RandomGenerator.derive(seed, "donors"))
    let shuffled = random.permutation(of: images.count)
    let count = Self.maxCountPerClass(classCount: images.format.classes.count)

    func first(where isSuitable: (Int) -> Bool) -> [Int] {
      var found: [Int] = []
      for image in shuffled where found.count < count && isSuitable(image) {
        found.append(image)
      }
      return found
    }

    let candidates = images.format.classes.indices.map { classIndex in
      first { images.classIndices[$0] == classIndex && images.hasKnownIrrelevantRegion($0) }
    }
    let byClass = selection == .all ? candidates : try candidates.map { try typical(of: $0, by: classifier) }
    return (byClass, first(where: images.hasIrrelevantPixels))
  }

  private func typical(of candidates: [Int], by classifier: EditedImageClassifier) throws -> [Int] {
    let networks = classifier.models.flatMap(\.networks)
    let margins = try ImageBatch.ranges(candidates.count, for: networks).flatMap { range in
      let indices = Array(candidates[range])
      let decisions = try checkingDevice { try classifier.rankingDecisions(for: training.batch(indices)) }
      return zip(decisions, training.images.classIndices(indices)).map { $0.margin(of: $1) }
    }
    let ranked = candidates.indices.sorted { (-margins[$0], $0) < (-margins[$1], $1) }
    // At least one image, even if none is classified correctly.
    return ranked.prefix(max((margins.count { $0 > 0 } + 1) / 2, 1)).map { candidates[$0] }
  }
}

extension ImageDataset {
  /// With artifact masks, the irrelevant region of every image is known: one without a mask has no artifact.
  func hasKnownIrrelevantRegion(_ image: Int) -> Bool {
    format.masksMarkIrrelevantRegion || hasIrrelevantPixels(image)
  }
}

extension Decision {
  /// The score of an image's class minus the largest other score: positive if the image is classified correctly.
  func margin(of trueClass: Int) -> Float {
    let otherScores = scores.indices.filter { $0 != trueClass }.map { scores[$0] }
    let margin = scores[trueClass] - (otherScores.max() ?? 0)
    // The classes of a constant model can be tied, and it still predicts one of them.
    return margin == 0 && classIndex == trueClass ? .leastNormalMagnitude : margin
  }
}
