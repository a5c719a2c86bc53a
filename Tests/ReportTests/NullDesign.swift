import Foundation
import Randomness

/// The design of a study in which there is nothing to find. Its traits are drawn at random, one by one.
struct NullDesign {
  enum Training { case linearProbe, seeds, search, searchWithFinalTrials }

  /// The test in which the background, which says nothing about the class, is exchanged.
  enum Edit { case none, masks, swap }

  /// For each fold and class, the number of patients. A single split has three parts: test, validation and training.
  var patientCounts = [[30, 12], [30, 12], [60, 24]]

  /// The number of patients of each class in the external test set; empty if there is none.
  var externalCounts: [Int] = []

  var hasFolds = false
  var hasSites = false

  var armCount = 2
  var labelCount = 1

  /// The probability that a label has the same patients as the first one.
  var labelOverlap = 0.0

  var maxImagesPerPatient = 1

  /// The correlation between the features of two images of one patient.
  var correlation = 1.0

  /// Whether each patient has images of all classes, as a slide has tiles.
  var hasTiles = false

  var training = Training.linearProbe

  /// The number of configurations of a search, or of seeds.
  var roundCount = 1

  /// How far the classes are apart in the features of all arms alike, in standard deviations; 0 for pure noise.
  var signal = 0.0

  var edit = Edit.none

  /// The fraction of the patients who have a mask. They are harder to classify than the others.
  var maskFraction = 0.0

  /// How often the group of a patient, which no image shows, agrees with the class; `nil` without groups.
  var groupAgreement: Double?

  init() {}

  init(seed: Int) {
    var random = RandomGenerator(seed: RandomGenerator.derive(UInt64(seed), "design"))
    /// Returns a number whose logarithm is uniform, so that small sizes are frequent.
    func size(_ range: ClosedRange<Int>) -> Int {
      Int(Double(range.lowerBound) * pow(Double(range.upperBound + 1) / Double(range.lowerBound), random.uniform()))
    }
    func happens(_ probability: Double) -> Bool { random.uniform() < probability }
    let classCount = happens(0.75) ? 2 : size(3...30)
    if classCount == 2, happens(0.25) { labelCount = size(2...8) }
    labelOverlap = random.uniform()
    hasFolds = happens(0.5)
    hasSites = hasFolds && happens(0.25)
    if happens(0.5) { maxImagesPerPatient = size(2...24) }
    correlation = random.uniform().squareRoot()
    hasTiles = maxImagesPerPatient > 1 && classCount == 2 && happens(0.3)
    let partCount = hasFolds ? size(3...8) : 3
    // Studies with many images per patient have few patients.
    let budget = Int(240 / Double(maxImagesPerPatient).squareRoot()) / classCount / (hasFolds ? partCount : 2)
    let most = size(max(budget / 6, 2)...max(budget, 2))
    let hasRareClasses = happens(0.5)
    let counts = (0..<classCount).map { $0 > 0 && hasRareClasses ? size(1...most) : most }
    patientCounts = (0..<partCount).map { [hasFolds, hasSites] part in
      guard hasSites else { return counts.map { !hasFolds && part == 2 ? 3 * $0 : $0 } }
      // Two sites have all classes, so that every model can learn them.
      let onlyClass = part > 1 && happens(0.3) ? random.uniform(below: classCount) : nil
      return counts.indices.map { $0 == onlyClass ?? $0 ? size(2...2 * counts[$0]) : 0 }
    }
    armCount = happens(0.2) ? 1 : size(2...3)
    signal = happens(0.3) ? 1 + 2 * random.uniform() : 0
    guard labelCount == 1 else { return }
    if happens(0.15) { externalCounts = counts.map { _ in size(1...2 * most) } }
    if happens(0.4) { training = happens(0.5) ? .seeds : hasFolds || happens(0.5) ? .search : .searchWithFinalTrials }
    if training != .linearProbe { roundCount = hasFolds ? (isSearch ? size(2...4) : 1) : size(2...6) }
    if !hasSites, happens(0.25) { edit = happens(0.5) ? .masks : .swap }
    if edit == .masks { maskFraction = 0.2 + 0.8 * random.uniform() }
    if happens(0.25) { groupAgreement = 0.6 + 0.35 * random.uniform() }
  }

  var classCount: Int { patientCounts[0].count }
  var foldCount: Int? { hasFolds ? patientCounts.count : nil }
  var isSearch: Bool { training == .search || training == .searchWithFinalTrials }
  var testsReliance: Bool { edit != .none }

  /// The number of tested patients of each class.
  private var testedCounts: [Int] {
    guard externalCounts.isEmpty else { return externalCounts }
    return (0..<classCount).map { index in patientCounts.prefix(foldCount ?? 1).reduce(0) { $0 + $1[index] } }
  }

  /// The number of tested patients in the smallest class, times the number of classes.
  var balancedCount: Double { Double(classCount * (testedCounts.min() ?? 0)) * (edit == .masks ? maskFraction : 1) }

  /// The names of the groups of similar designs to which this one belongs.
  var groups: [String] {
    let hasManyImages = maxImagesPerPatient >= 4
    let traits: KeyValuePairs = [
      "one split": !hasFolds, "random folds": hasFolds && !hasSites, "sites": hasSites,
      "one image per patient": maxImagesPerPatient == 1, "many similar images": hasManyImages && correlation > 0.7,
      "few patients with many images": hasManyImages && testedCounts.reduce(0, +) <= 20, "tiles": hasTiles,
      "rare class": 3 * (testedCounts.min() ?? 0) <= testedCounts.max() ?? 0, "many patients": balancedCount >= 60,
      "many classes": classCount > 2, "labels": labelCount > 1, "seeds": training == .seeds, "search": isSearch,
      "external test set": !externalCounts.isEmpty, "edited images": testsReliance, "groups": groupAgreement != nil,
      "labels with similar images": labelCount > 1 && hasManyImages && correlation > 0.7,
    ]
    return traits.filter(\.value).map(\.key)
  }

  /// Whether a standard test applies, and can find an effect that is large enough.
  var canShowEffect: Bool {
    guard balancedCount >= 20, !(isSearch && hasFolds), groupAgreement == nil else { return false }
    guard !testsReliance else {
      return signal > 0 && maxImagesPerPatient == 1 && externalCounts.isEmpty && training == .linearProbe
    }
    return armCount > 1 && signal == 0 && foldCount ?? 5 >= 5 && (training != .seeds || hasFolds || roundCount > 2)
  }
}
