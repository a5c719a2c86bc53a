import Foundation
import Randomness

/// The design of a study in which there is nothing to find, with sizes that are drawn at random.
struct NullDesign {
  enum Kind: CaseIterable {
    case rareClass, manyClasses, rareClassInFolds, manyClassesInFolds, patientsWithManyImages, sites
    case fewMasks, swapTest, externalTestSet, seedsOfManyArms, search, searchInFolds, tunedArms, tilesOfSlides

    /// Several labels of the same patients.
    case labels
  }

  let kind: Kind

  /// For each fold and class, the number of patients. A single split has three parts: test, validation and training.
  let patientCounts: [[Int]]

  /// The number of patients of each class in the external test set; empty if there is none.
  let externalCounts: [Int]

  let hasFolds: Bool
  let armCount: Int
  let maxImagesPerPatient: Int

  /// The number of configurations of a search, or of seeds.
  let roundCount: Int

  /// How far the classes are apart in the features of all arms alike, in standard deviations; 0 for pure noise.
  let signal: Double

  /// The fraction of the patients who have a mask. They are harder to classify than the others.
  let maskFraction: Double

  init(_ kind: Kind, _ random: inout RandomGenerator) {
    /// Returns a number whose logarithm is uniform, so that small sizes are frequent.
    func size(_ range: ClosedRange<Int>) -> Int {
      Int(Double(range.lowerBound) * pow(Double(range.upperBound + 1) / Double(range.lowerBound), random.uniform()))
    }

    self.kind = kind
    hasFolds =
      switch kind {
      case .rareClass, .manyClasses, .search, .tunedArms, .tilesOfSlides: false
      case .rareClassInFolds, .manyClassesInFolds, .sites, .searchInFolds: true
      default: random.uniform() < 0.5
      }
    let partCount = hasFolds ? size(kind == .rareClassInFolds ? 3...10 : 3...5) : 3
    let counts: [Int]
    switch kind {
    case .labels: counts = [size(20...40), size(3...15)]
    case .rareClass: counts = [size(10...60), size(1...20)]
    case .tilesOfSlides: counts = [size(3...8), size(3...8)]
    case .rareClassInFolds: counts = [size(4...20), size(1...4)]
    case .manyClasses, .manyClassesInFolds:
      let classCount = size(3...60)
      let most = size(1...max(60 / classCount, 2))
      counts = (0..<classCount).map { _ in size(1...most) }
    default:
      let most = size(hasFolds ? 3...16 : 6...50)
      counts = (0..<size(2...4)).map { _ in size(most / 3...most) }
    }
    patientCounts = (0..<partCount).map { [hasFolds] part in
      guard kind == .sites else { return counts.map { !hasFolds && part == 2 ? 3 * $0 : $0 } }
      // Two sites have all classes, so that every model can learn them.
      let onlyClass = part > 1 && random.uniform() < 0.4 ? random.uniform(below: counts.count) : nil
      return counts.indices.map { $0 == onlyClass ?? $0 ? size(2...30) : 0 }
    }
    externalCounts = kind == .externalTestSet ? counts.map { _ in size(1...40) } : []
    armCount = kind == .seedsOfManyArms ? size(3...4) : random.uniform() < 0.25 ? 1 : 2
    maxImagesPerPatient = kind == .patientsWithManyImages ? size(2...8) : kind == .tilesOfSlides ? size(10...30) : 1
    roundCount =
      switch kind {
      case .search, .searchInFolds, .tunedArms: size(2...12)
      case .seedsOfManyArms where !hasFolds: size(1...5)
      default: 1
      }
    // A model that has learned nothing is not checked for its reliance.
    signal = kind == .fewMasks || kind == .swapTest ? 3 : random.uniform() < 0.25 ? 2 : 0
    maskFraction = kind == .fewMasks ? 0.1 + 0.6 * random.uniform() : 0
  }

  var labelCount: Int { kind == .labels ? 6 : 1 }
  var classCount: Int { patientCounts[0].count }

  var foldCount: Int? { hasFolds ? patientCounts.count : nil }

  var isSearch: Bool { kind == .search || kind == .searchInFolds || kind == .tunedArms }
  var testsReliance: Bool { kind == .fewMasks || kind == .swapTest }

  /// The number of tested patients in the smallest class, times the number of classes.
  var balancedCount: Double {
    let own = (0..<classCount).map { index in patientCounts.prefix(foldCount ?? 1).reduce(0) { $0 + $1[index] } }
    return Double(classCount * (externalCounts.min() ?? own.min() ?? 0)) * (kind == .fewMasks ? maskFraction : 1)
  }

  /// Whether a standard test can find an effect that is large enough.
  var canShowEffect: Bool {
    guard balancedCount >= (kind == .tilesOfSlides ? 8 : 20) else { return false }
    return testsReliance
      || (armCount > 1 && signal == 0 && foldCount ?? 5 >= 5 && (kind != .seedsOfManyArms || roundCount > 2))
  }
}
