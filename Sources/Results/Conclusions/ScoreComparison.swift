import Datasets
import Statistics
import Studies

/// The score of an arm's model against that of the default arm, on the folds and in the tests that both have.
///
/// A score is the mean of the balanced accuracy on the original test images and the lowest accuracy in a
/// `ShortcutTest`. Without such a test, or if the more robust model may be guessing, it is the balanced accuracy.
package struct ScoreComparison: Codable, Sendable, Equatable {
  /// The results of one model, 0...1.
  package struct Side: Codable, Sendable, Equatable {
    package let arm: String
    package let score: Double
    package let balancedAccuracy: Double

    /// The accuracy in `hardestTest`.
    package let misledAccuracy: Double?
  }

  package let challenger: Side
  package let defaultArm: Side

  /// The test in which the default arm does worst; `nil` if there is none.
  package let hardestTest: ShortcutTest?

  /// Whether the balanced accuracies count patients, who have several images.
  package let countsPatients: Bool

  /// Whether the challenger's score is significantly higher.
  package let isSignificant: Bool

  /// Fails if the two have no fold in common.
  /// - Parameter testCount: the number of challengers, for Bonferroni's correction.
  init?(
    _ challenger: Candidate, with defaultArm: Candidate, in source: ImageSource, columns: [ScreenedColumn],
    testCount: Int
  ) {
    let both = [challenger.on(defaultArm.folds), defaultArm.on(challenger.folds)]
    let original = both.compactMap(\.balancedAccuracy)
    guard original.count == 2 else { return nil }
    let misled = both.map { $0.misledAccuracies(in: source, columns: columns) }
    let common = Set(misled[0].map(\.0)).intersection(misled[1].map(\.0))
    let lowest = misled.compactMap { all in all.filter { common.contains($0.0) }.min { $0.1.value < $1.1.value } }
    let means = zip(original, lowest).map { $0.averaged(with: $1.1) }
    // No shortcut can mislead a model that guesses, which is no reason to use it.
    let moreRobust = lowest.indices.max { lowest[$0].1.value < lowest[$1].1.value }
    let countsTests = moreRobust.map { means[$0].exceeds(both[$0].scoreByGuessing(in: lowest[$0].0, source)) } ?? false
    let scores = countsTests ? means : original
    let hardestTest = countsTests ? lowest[1].0 : nil
    let sides = both.indices.map { index in
      Side(
        arm: both[index].arm.name, score: scores[index].value, balancedAccuracy: original[index].value,
        misledAccuracy: misled[index].first { $0.0 == hardestTest }?.1.value)
    }
    self.challenger = sides[0]
    self.defaultArm = sides[1]
    self.hardestTest = hardestTest
    countsPatients = defaultArm.arm.decidesOnPatients
    isSignificant = scores[0].exceeds(scores[1], testCount: testCount)
  }

  var gain: Double { challenger.score - defaultArm.score }

  /// The challenger's balanced accuracy on the original images minus the default arm's.
  package var originalGain: Double { challenger.balancedAccuracy - defaultArm.balancedAccuracy }

  /// The `hardestTest`, if the challenger gains more in it than on the original images.
  package var decidingTest: ShortcutTest? {
    guard let own = challenger.misledAccuracy, let other = defaultArm.misledAccuracy else { return nil }
    return own - other > originalGain ? hardestTest : nil
  }
}
