import Foundation
import Randomness
import Statistics
import Testing

@Suite struct CalibrationTests {
  /// From `_sigmoid_calibration` of scikit-learn 1.9.
  @Test func `two classes are calibrated by Platt scaling`() {
    let classes = (0..<40).map { $0.isMultiple(of: 4) ? 1 : 0 }
    let logits = (0..<40).map { index -> [Float] in [0, 3 * sin(Float(index) * 1.7) + Float(4 * classes[index] + 5)] }
    let found = logits.map(Calibration(logits: logits, classes: classes).probabilities).map { $0[1] }
    let expected: [Float] = [0.567_136, 0.391_068, 0.045_412, 0.011_610, 0.786_053]
    #expect(zip(found, expected).allSatisfy { abs($0 - $1) < 1e-3 }, "\(found.prefix(5))")
  }

  /// From SciPy's `minimize` for the same likelihood and prior.
  @Test func `three classes get the slope and the intercepts of the highest likelihood`() {
    let classes = (0..<40).map { $0 % 3 }
    let logits = (0..<40).map { index in
      (0..<3).map { column -> Float in
        let noise = 4 * sin(Float(index) * (Float(column) + 1.3))
        return noise + Float(2 * column) + (classes[index] == column ? 5 : 0)
      }
    }
    let found = logits.flatMap(Calibration(logits: logits, classes: classes).probabilities)
    let expected: [Float] = [0.868_350, 0.063_719, 0.067_931, 0.137_328, 0.848_878, 0.013_795]
    #expect(zip(found, expected).allSatisfy { abs($0 - $1) < 1e-3 }, "\(found.prefix(6))")
  }

  /// From SciPy's `minimize`. Without the offsets, the slope would be 2.11 instead of 1.70.
  @Test func `rule with offsets gives no credit for what the group says`() {
    let classes = (0..<80).map { $0.isMultiple(of: 4) ? 1 : 0 }
    let groups = (0..<80).map { (index: Int) -> Int in index % 20 < 4 ? 1 - classes[index] : classes[index] }
    let logits = (0..<80).map { index -> [Float] in
      [0, sin(Float(index) * 1.7) + Float(classes[index] + groups[index])]
    }
    let offsets = groups.map { group -> [Float] in group == 1 ? [-0.7, 0.7] : [0.7, -0.7] }
    let rule = DecisionRule(logits: logits, classes: classes, offsets: offsets)
    let found = logits.map { rule($0).probabilities[1] }
    let expected: [Float] = [0.196_910, 0.568_923, 0.137_116, 0.048_470, 0.755_890]
    #expect(zip(found, expected).allSatisfy { abs($0 - $1) < 2e-3 }, "\(found.prefix(5))")
    #expect(rule.operatingPoint.threshold(ofClass: 1) == 0.25)
  }

  /// A small validation set may have no image that contradicts its group.
  @Test func `rule with offsets that predict every class still finds both classes`() {
    let (logits, classes) = Self.sample(count: 110, classCount: 2, seed: 1)
    let offsets = classes.map { own -> [Float] in own == 1 ? [-4.6, 0.7] : [0.7, -4.6] }
    let recalls = Self.recalls(DecisionRule(logits: logits, classes: classes, offsets: offsets), classCount: 2)
    #expect(recalls.allSatisfy { $0 > 0.85 }, "\(recalls)")
  }

  @Test func `logits that say nothing keep their order, and give the prevalence`() {
    let classes = (0..<40).map { $0 < 10 ? 1 : 0 }
    for logits in [(0..<40).map { [0, Float($0)] }, [[Float]](repeating: [1, 3], count: 40)] {
      let calibration = Calibration(logits: logits, classes: classes)
      #expect(calibration.slope > 0)
      #expect(logits.allSatisfy { abs(calibration.probabilities($0)[1] - 0.25) < 0.03 })
    }
  }

  /// Returns overconfident logits, which are as after oversampling: the first class is ten times as frequent as each
  /// other one, but has no larger logit.
  private static func sample(count: Int, classCount: Int, seed: UInt64) -> (logits: [[Float]], classes: [Int]) {
    var random = RandomGenerator(seed: seed)
    let classes = (0..<count).map { max($0 % (9 + classCount) - 9, 0) }
    let logits = classes.map { own in (0..<classCount).map { Float(5 * (random.normal() + ($0 == own ? 2 : 0))) } }
    return (logits, classes)
  }

  private static func recalls(_ rule: DecisionRule, classCount: Int) -> [Double] {
    let (logits, classes) = sample(count: 20000, classCount: classCount, seed: 99)
    return (0..<classCount).map { own in
      let members = classes.indices.filter { classes[$0] == own }
      return Double(members.count { rule(logits[$0]).classIndex == own }) / Double(members.count)
    }
  }

  @Test(arguments: [2, 4]) func `rare classes are found as often as the frequent one`(classCount: Int) {
    let (logits, classes) = Self.sample(count: 1300, classCount: classCount, seed: 1)
    let rule = DecisionRule(logits: logits, classes: classes)
    let recalls = Self.recalls(rule, classCount: classCount)
    #expect(recalls.allSatisfy { abs($0 - recalls[0]) < 0.08 && $0 > 0.75 }, "\(recalls)")
    let meanProbability = logits.reduce(0) { $0 + rule($1).probabilities[1] } / 1300
    #expect(abs(meanProbability - 1 / Float(9 + classCount)) < 0.01)
  }

  /// Returns logits whose calibration is known: they are three times those of the true probabilities, plus a bias per
  /// class. The classes take turns, so that the last ones are missing if there are fewer observations.
  /// - Parameter separation: by how many standard deviations the true class stands out.
  private static func knownSample(
    count: Int, classCount: Int, separation: Double, seed: UInt64
  ) -> (logits: [[Float]], classes: [Int], truth: [[Float]]) {
    var random = RandomGenerator(seed: seed)
    let classes = (0..<count).map { $0 % classCount }
    let biases = (0..<classCount).map { 4 * sin(Float($0)) }
    let truth = classes.map { own in
      (0..<classCount).map { Float(separation * (random.normal() + ($0 == own ? separation : 0))) }
    }
    return (truth.map { zip($0, biases).map { 3 * $0 + $1 } }, classes, truth)
  }

  @Test(arguments: [
    (2, 600, 2.0), (2, 200, 9), (10, 400, 2.5), (100, 200, 9), (100, 400, 3), (300, 300, 4), (1000, 500, 9),
    (1000, 600, 4.5),
  ])
  func `probabilities are calibrated with any number of classes`(classCount: Int, count: Int, separation: Double) {
    let fitted = Self.knownSample(count: count, classCount: classCount, separation: separation, seed: 1)
    let rule = DecisionRule(logits: fitted.logits, classes: fitted.classes)
    let new = Self.knownSample(count: 200, classCount: classCount, separation: separation, seed: 2)
    // Unlike the frequency of right predictions, their true probability is known for each observation.
    let pairs = zip(new.logits, new.truth).map { logits, truth in
      let decision = rule(logits)
      let truth = probabilities(logits: truth)
      return (stated: decision.probabilities[decision.classIndex], right: truth[decision.classIndex], best: truth.max())
    }
    let overconfidence = pairs.reduce(0) { $0 + $1.stated - $1.right } / 200
    let error = pairs.reduce(0) { $0 + abs($1.stated - $1.right) } / 200
    let lostAccuracy = pairs.reduce(0) { $0 + ($1.best ?? 1) - $1.right } / 200
    #expect(abs(overconfidence) < 0.04 && error < 0.07 && lostAccuracy < 0.03, "\(overconfidence), \(error)")
  }

  @Test func `threshold for a sensitivity keeps it on new positives`() throws {
    let sensitivities = try (1...30).map { seed in
      let (logits, classes) = Self.sample(count: 440, classCount: 2, seed: UInt64(seed))
      return Self.recalls(
        try #require(DecisionRule(logits: logits, classes: classes).withSensitivity(0.95, positiveClass: 1)),
        classCount: 2)[1]
    }
    #expect((0.935...0.975).contains(sensitivities.reduce(0, +) / 30), "\(sensitivities)")
    #expect(DecisionRule(classCount: 2).withSensitivity(0.95, positiveClass: 1) == nil)
  }

  @Test func `models decide together by the mean of their logits and thresholds`() throws {
    let decisions = [(0.9, 0.5), (0.5, 0.1)].map { probability, threshold in
      Decision(logits: [0, Float(log(probability / (1 - probability)))], operatingPoint: .init(threshold: threshold))
    }
    let mean = Decision(meanOf: decisions)
    #expect(abs(mean.probabilities[1] - 0.75) < 1e-6 && mean.classIndex == 1)
    #expect(abs(try #require(mean.operatingPoint.threshold(ofClass: 1)) - 0.25) < 1e-9)
    #expect(abs(try #require(mean.disagreement) - 0.4 / 2.0.squareRoot()) < 1e-6)
    #expect(Decision(meanOf: [decisions[0]]).disagreement == nil)
  }

  @Test func `mean of very confident models is that of their logits`() {
    let decisions = [500, -200].map { Decision(logits: [0, $0], operatingPoint: .init(classCount: 2)) }
    let mean = Decision(meanOf: decisions)
    #expect(mean.logits == [0, 150] && mean.classIndex == 1)
  }
}
