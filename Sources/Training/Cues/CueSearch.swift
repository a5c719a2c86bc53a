import Images
import Patches
import Training

/// Finds what the predictions of trained models depend on, without masks: exchanges the things that images have in
/// common, and counts the predictions that change.
package struct CueSearch {
  private static let minImages = 30
  private static let maxImages = 500
  private static let maxCues = 6

  /// The fraction of the predictions that a cue has to change, in addition to the fraction of predictions that other
  /// parts of the same size change.
  private static let minExcess = 0.01

  /// The budget of multiply-accumulate operations, which takes about a minute on two cores.
  private static let operations = 3e12

  /// The approximate number of changed copies of an image that are classified.
  private static let testsPerImage = 16

  private let sets: ImageSets
  private let groups: PatchGroups
  private let measurement: CueMeasurement
  private let images: ImageDataset
  private let report: (String) -> Void

  /// - Parameters:
  ///   - models: the models that were trained on these images.
  ///   - groups: the groups of the patches of all images.
  package init(
    _ sets: ImageSets, _ models: [TrainedModel], _ groups: PatchGroups, seed: UInt64,
    report: @escaping (String) -> Void = { _ in }
  ) throws {
    self.sets = sets
    self.groups = groups
    self.report = report
    // Classes alternate, so that the first images include all of them. Fewer are tested with large networks.
    let count = Int(Self.operations / Double(max(1, models.operationsPerImage * Self.testsPerImage)))
    let limitedCount = min(max(count, Self.minImages), Self.maxImages)
    images = sets.test.subset(0..<min(sets.test.count, limitedCount))
    measurement = try CueMeasurement(models, images: images, seed: seed)
  }

  /// The accuracy of the models on a scale from 0 (chance) to 1 (no error). Weak models say little about what better
  /// ones depend on.
  package var learnedFraction: Double {
    let chance = 1 / Double(max(images.format.classes.count, 2))
    return max(measurement.accuracy - chance, 0) / (1 - chance)
  }

  /// The cues with the largest effects first.
  package func run() throws -> [Cue] {
    var found: [Cue] = []
    // A single prediction may change by chance.
    let minExcess = max(Self.minExcess, 1.5 * Double(max(images.format.classes.count, 1)) / Double(images.count))
    for group in 0..<PatchGroups.count {
      report("Testing candidate cues: \(group) of \(PatchGroups.count)")
      let regions = (0..<images.count).map { image in
        groups.pixels(of: group, image: sets.position(.test, image), images.format)
      }
      guard let effect = try measurement.effect(of: regions, minExcess: minExcess) else { continue }
      found.append(Cue(number: 0, group: group, effect: effect))
    }
    let firstNumber = (MaskFiles.cueNumbers(in: images.format).max() ?? 0) + 1
    let strongest = found.sorted { $0.effect.excess > $1.effect.excess }.prefix(Self.maxCues)
    return strongest.enumerated().map { index, cue in
      var cue = cue
      cue.number = firstNumber + index
      return cue
    }
  }
}

extension [TrainedModel] {
  /// The multiplications and additions for an image and all models, of which frozen layers count once.
  fileprivate var operationsPerImage: Int {
    enumerated().reduce(0) { sum, element in
      let costs = element.element.branches.flatMap { branch in
        let first = element.offset == 0 ? 0 : branch.network.lastFrozenLayer + 1
        return branch.network.network.layers[first...].map(\.multiplyAccumulates)
      }
      return sum + costs.reduce(0, +)
    }
  }
}
