import Foundation
import Randomness
import Statistics
import Studies
import StudyTestKit
import Testing
import TrialResults

@Suite struct ValidationScoreTests {
  /// Wrong decisions are less confident than right ones.
  private func score(
    _ areCorrect: [Bool], _ classes: [Int], subgroups: [[Int]] = [], robust: Double? = nil,
    metric: SelectionMetric = .score
  ) -> ValidationScore {
    let decisions = zip(areCorrect, classes).map { isCorrect, own in
      let logit: Float = isCorrect ? 2 : -1
      return Decision(logits: own == 0 ? [logit, 0] : [0, logit], operatingPoint: OperatingPoint(classCount: 2))
    }
    var outcomes = Outcomes(decisions, trueClasses: classes)
    outcomes.groups = classes.map { _ in "" }
    for (group, images) in subgroups.enumerated() {
      for image in images { outcomes.groups[image] = "\(group)" }
    }
    return ValidationScore(metric, of: outcomes, misledAccuracy: robust)
  }

  @Test(arguments: [(nil, 0.5), (0.8, 0.5), (0.1, 0.1)] as [(Double?, Double)])
  func `worst case is the worst group or the robust accuracy, and counts a third`(robust: Double?, worst: Double) {
    let found = score(
      (0..<100).map { $0 >= 10 }, (0..<100).map { $0 / 50 }, subgroups: [Array(0..<20), Array(20..<50)], robust: robust)
    #expect(abs(found.value - (2 * 0.9 + worst) / 3) < 1e-9)
  }

  /// The model errs on 10 of 80 images of one class, and on none of 20 of the other.
  @Test(arguments: [
    (SelectionMetric.score, 0.725), (.balancedAccuracy, 0.9375), (.auroc, 1), (.worstGroupAccuracy, 0.5),
    // The loss is `log(1 + e)` for each error, and `log(1 + e^-2)` for each other image.
    (.loss, 0.7822652679),
  ])
  func `each metric has its own value`(metric: SelectionMetric, expected: Double) {
    let found = score(
      (0..<100).map { $0 >= 10 }, (0..<100).map { $0 / 80 }, subgroups: [Array(0..<20), Array(20..<80)], robust: 0.3,
      metric: metric)
    #expect(found.metric == metric && abs(found.value - expected) < 1e-9)
  }

  @Test(arguments: [(2, 0.75), (3, 0.5)])
  func `score leaves out groups with fewer than three patients, however many images these have`(
    count: Int, score: Double
  ) {
    var outcomes = Outcomes(
      logOdds: (0..<24).map { $0 < 6 || $0 >= 12 ? 1 : -1 }, trueClasses: (0..<24).map { $0 / 12 })
    outcomes.groups = (0..<24).map { $0 < 6 ? "misled" : "" }
    outcomes.patients = (0..<24).map { $0 < 6 ? $0 % count : $0 }
    #expect(ValidationScore(.score, of: outcomes, misledAccuracy: nil).value == score)
  }

  @Test func `score without a worst case is the balanced accuracy, and an undefined loss is the worst`() {
    #expect(score([true, false, true], [0, 0, 1]).value == 0.75)
    let undefined = Decision(logits: [.nan, 0], operatingPoint: OperatingPoint(classCount: 2))
    #expect(ValidationScore(.loss, of: Outcomes([undefined], trueClasses: [0]), misledAccuracy: nil).value == 0)
  }

  @Test(arguments: [1, 50]) func `shortcut at 89 percent ranks below a robust model, on few images too`(size: Int) {
    // The mark disagrees with the class in the first 4 of the 36 images of each class.
    let images = 0..<72 * size
    let classes = images.map { $0 / 36 % 2 }
    let subgroups = Array(Dictionary(grouping: images) { [classes[$0] == 1, $0 % 36 < 4] }.values)
    let shortcut = score(images.map { $0 % 36 >= 4 }, classes, subgroups: subgroups)
    let robust = score(images.map { $0 % 4 > 0 }, classes, subgroups: subgroups)
    #expect(abs(shortcut.value - 16 / 27) < 1e-9 && robust.value == 0.75)
  }

  /// The score has no test against chance, and a guess is right for all of three positives once in eight times.
  @Test(arguments: [([20, 20], 6), ([200, 3], 40), ([100, 100, 2], 6)])
  func `model that guesses rarely beats a misled one`(sizes: [Int], maxCount: Int) {
    var random = RandomGenerator(seed: 1)
    let classes = sizes.enumerated().flatMap { repeatElement($0, count: $1) }
    let guesses = (0..<200).map { _ in
      let logits = classes.map { _ in sizes.map { _ in Float(random.normal()) } }
      let rule = DecisionRule(logits: logits, classes: classes).withPrevalences(of: classes)
      return ValidationScore(
        .score, of: Outcomes(logits.map { rule($0) }, trueClasses: classes), misledAccuracy: nil
      ).value
    }
    let misled = score([true, true], [0, 1], robust: 0)
    #expect(guesses.count { $0 > misled.value } <= maxCount)
    // The slope of the calibration is fitted too, and gains a little from three positives.
    #expect(abs((guesses.mean ?? 0) - 1 / Double(sizes.count)) < 0.06)
  }

  @Test(arguments: [(24, 1), (32, 0)]) func `kept epoch follows the score`(correctCount: Int, kept: Int) throws {
    let experiment = try SimulatedSweep("keep: best\npatience: 1").study.experiments[0]
    let classes = (0..<40).map { $0 % 2 }
    let accuracy = Double(correctCount) / 40
    var epochs = SimulatedSweep.epochs([accuracy, 1])
    epochs[0].score = score((0..<40).map { $0 < correctCount }, classes, robust: accuracy)
    epochs[1].score = score(classes.map { _ in true }, classes, robust: 0)
    #expect(experiment.arms[0].settings.keptEpoch(of: epochs) == kept)
  }
}
