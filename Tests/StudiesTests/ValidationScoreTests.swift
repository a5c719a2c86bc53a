import Randomness
import Statistics
import Studies
import Testing
import TrialResults

@Suite struct ValidationScoreTests {
  private func score(
    _ areCorrect: [Bool], _ classes: [Int], subgroups: [[Int]] = [], robust: Double? = nil, confidence: Float = 1
  )
    -> ValidationScore
  {
    ValidationScore(
      areCorrect: areCorrect,
      logits: zip(areCorrect, classes).map { isCorrect, own in
        (0...max(own, 1)).map { ($0 == own) == isCorrect ? confidence : 0 }
      }, classes: classes, patients: classes.indices.map { [$0] }, subgroups: subgroups,
      robustAccuracy: robust)
  }

  @Test(arguments: [(nil, 0.7), (0.8, 0.7), (0.1, 0.5)] as [(Double?, Double)])
  func `worst case is the worst group or the robust accuracy`(robust: Double?, expected: Double) {
    let found = score(
      (0..<100).map { $0 >= 10 }, (0..<100).map { $0 / 50 }, subgroups: [Array(0..<20), Array(20..<50)], robust: robust)
    #expect(abs(found.value - expected) < 1e-9)
  }

  @Test(arguments: [[20, 20], [200, 3], [100, 100, 2]])
  func `model that guesses hardly ever beats a misled one, or prunes another`(sizes: [Int]) {
    var random = RandomGenerator(seed: 1)
    let classes = sizes.enumerated().flatMap { repeatElement($0, count: $1) }
    let misled = score(classes.map { _ in true }, classes, robust: 0)
    let guesses = (0..<200).map { _ in
      let logits = classes.map { _ in sizes.map { _ in Float(random.normal()) } }
      let rule = DecisionRule(logits: logits, classes: classes).withPrevalences(of: classes)
      let areCorrect = zip(logits, classes).map { rule($0).classIndex == $1 }
      let plain = score(areCorrect, classes)
      return (plain: plain, robust: score(areCorrect, classes, robust: plain.value))
    }
    #expect(guesses.count { $0.robust.value > misled.value || !$0.plain.mayBeGuessing } <= 6 && !misled.mayBeGuessing)
    // The slope of the calibration is fitted too, and gains a little from three positives.
    #expect(abs((guesses.map(\.plain.value).mean ?? 0) - 1 / Double(sizes.count)) < 0.06)
  }

  @Test func `epochs and the pruner follow the score`() throws {
    let experiment = try SimulatedSweep("keep: best\npatience: 1").study.experiments[0]
    let classes = (0..<40).map { $0 % 2 }
    var epochs = SimulatedSweep.epochs([0.6, 1])
    for (index, (correctCount, robust)) in [(24, 0.6), (40, 0)].enumerated() {
      epochs[index].robustAccuracy = robust
      epochs[index].score = score((0..<40).map { $0 < correctCount }, classes, robust: robust)
    }
    #expect(experiment.arms[0].keptEpoch(of: epochs) == 1)
    #expect(epochs.map { $0.score.pruningValue } == [0, 0.5])
  }

  @Test func `epoch whose weights have hardly moved is not kept, and prunes nothing`() throws {
    let experiment = try SimulatedSweep("keep: best\npatience: 1").study.experiments[0]
    let classes = (0..<80).map { $0 % 2 }
    for (confidence, isTrained) in [(Float(0.01), false), (2, true)] {
      var epochs = SimulatedSweep.epochs([0.9, 1])
      epochs[0].score = score((0..<80).map { $0 < 72 }, classes, robust: 0.7, confidence: confidence)
      epochs[1].score = score(classes.map { _ in true }, classes, robust: 0, confidence: 2)
      #expect(experiment.arms[0].keptEpoch(of: epochs) == (isTrained ? 0 : 1))
      #expect((epochs[0].score.pruningValue > 0) == isTrained)
    }
  }
}
