import Foundation
import Randomness
import Statistics
import TestKit
import Testing

/// Simulated studies whose truth is known.
@Suite struct PooledDifferenceTests {
  struct Design: Sendable, CustomTestStringConvertible {
    var testDescription: String
    var foldCount: Int?
    var modelCount = 5
    var slicesPerPatient = 1

    /// Whether all models of a cross-validation are tested on all patients, as on an external test set.
    var isExternal = false

    var isMatched = true
  }

  static let designs = [
    Design(testDescription: "one split"),
    Design(testDescription: "5 folds", foldCount: 5),
    Design(testDescription: "5 folds, twice", foldCount: 5, modelCount: 10),
    Design(testDescription: "20 slices per patient", slicesPerPatient: 20),
    Design(testDescription: "5 folds, external test set", foldCount: 5, isExternal: true),
    Design(testDescription: "one split, 3 models", modelCount: 3),
    Design(testDescription: "one split, not matched", isMatched: false),
  ]

  private static let imageCount = 600

  /// 0 unless `SIMULATION_SEED` is set.
  private static let seed = ProcessInfo.processInfo.environment["SIMULATION_SEED"].flatMap { UInt64($0) } ?? 0

  /// Simulates a study in which the arms disagree on about 15 % of the images.
  /// - Parameter scatter: the standard deviation of the accuracies of an arm's models.
  private static func study(
    _ design: Design, scatter: Double, difference: Double, _ random: inout RandomGenerator
  ) -> PooledDifference? {
    let patientCount = imageCount / design.slicesPerPatient
    // A model is right if a number is below its accuracy. For most patients, all models get the same number.
    let sharedFraction = difference == 0 ? 0.53 : 0.78
    let shared = (0..<patientCount).map { _ in random.uniform() < sharedFraction ? random.uniform() : nil }
    let arms = [0.8 - difference / 2, 0.8 + difference / 2].map { accuracy -> ModelScores in
      let ofArm = (0..<patientCount).map { _ in random.uniform() }
      // Overlapping training sets correlate the models of different folds, as Nadeau and Bengio assume. A repeated
      // fold gives nearly the same model.
      let correlation = design.foldCount.map { 1 / Double($0) } ?? 0
      let common = correlation.squareRoot() * random.normal()
      let offsets = (0..<(design.foldCount ?? design.modelCount)).map { _ in
        scatter * (common + (1 - correlation).squareRoot() * random.normal())
      }
      var byReplicate: [Int: LinearizedMetric] = [:]
      for replicate in 0..<design.modelCount {
        let step = design.isExternal ? 1 : design.foldCount ?? 1
        var patients: [Int] = []
        var outcomes: [Double?] = []
        for patient in stride(from: replicate % step, to: patientCount, by: step) {
          for _ in 0..<design.slicesPerPatient {
            let number = shared[patient] ?? (random.uniform() < 0.7 ? ofArm[patient] : random.uniform())
            patients.append(patient)
            outcomes.append(number < accuracy + offsets[replicate % offsets.count] ? 1 : 0)
          }
        }
        byReplicate[replicate] = LinearizedMetric(meanOf: outcomes)?.clustered(by: patients)
      }
      var scores = ModelScores(byReplicate: byReplicate, foldCount: design.foldCount, observationCount: imageCount)
      scores.isExternal = design.isExternal
      return scores
    }
    return PooledDifference(arms[1], minus: arms[0], isMatched: design.isMatched)
  }

  /// The fraction of the studies with a significant difference, and of those whose interval has the true one.
  private static func rates(
    _ design: Design, scatter: Double, difference: Double, count: Int
  ) throws -> (significant: Double, covered: Double) {
    var random = RandomGenerator(seed: RandomGenerator.derive(seed, design.testDescription, "\(scatter) \(difference)"))
    var significantCount = 0
    var coveredCount = 0
    for _ in 0..<count {
      let result = try #require(study(design, scatter: scatter, difference: difference, &random))
      let interval = try #require(result.difference.interval)
      if result.p < 0.05 { significantCount += 1 }
      if (interval.lower...interval.upper).contains(difference) { coveredCount += 1 }
    }
    return (Double(significantCount) / Double(count), Double(coveredCount) / Double(count))
  }

  @Test(arguments: designs) func `equal arms are rarely called different`(design: Design) throws {
    for scatter in isThorough ? [0, 0.02, 0.05] : [0, 0.05] {
      let rates = try Self.rates(design, scatter: scatter, difference: 0, count: 2000)
      print("\(design.testDescription), scatter \(scatter): called different in \(rates.significant)")
      #expect(rates.significant <= 0.07, "scatter \(scatter)")
      #expect(abs(rates.significant + rates.covered - 1) < 1e-9, "p-values and intervals agree")
    }
  }

  @Test(arguments: designs) func `difference of ten points is found and covered`(design: Design) throws {
    let rates = try Self.rates(design, scatter: 0.01, difference: 0.1, count: 1000)
    print("\(design.testDescription): power \(rates.significant), coverage \(rates.covered)")
    // With 20 slices each, there are only 30 patients, of whom four or five tell the arms apart.
    let hasFewPatients = design.slicesPerPatient > 1
    #expect(rates.significant >= (hasFewPatients ? 0.2 : 0.75))
    #expect(rates.covered >= (hasFewPatients ? 0.9 : 0.93))
  }

  private static func scores(_ values: [Double], foldCount: Int?) -> ModelScores {
    let metrics = values.map { LinearizedMetric(value: $0, influences: []) }
    return ModelScores(
      byReplicate: Dictionary(uniqueKeysWithValues: zip(metrics.indices, metrics)), foldCount: foldCount,
      observationCount: 0)
  }

  /// `scipy.stats.ttest_rel`, and the same with the variance multiplied by 1 + 8 / 7.
  @Test(arguments: [(nil, 0.027238682250), (8, 0.099185816480)] as [(Int?, Double)])
  func `without patients, the test is the paired or the corrected t-test`(foldCount: Int?, p: Double) throws {
    let arm = Self.scores([0.82, 0.85, 0.79, 0.88, 0.84, 0.79, 0.83, 0.8], foldCount: foldCount)
    let reference = Self.scores([0.8, 0.8, 0.78, 0.81, 0.8, 0.8, 0.8, 0.8], foldCount: foldCount)
    let result = try #require(PooledDifference(arm, minus: reference, isMatched: true))
    #expect(abs(result.p - p) < 1e-9)
  }

  @Test func `lead that comes from one fold is less certain than the same lead in all folds`() throws {
    // The arm is right for all 200 patients, and the reference errs for 25.
    let results = try [[20, 5, 0, 0, 0], [5, 5, 5, 5, 5]].map { ofReference in
      let scores = try [[0, 0, 0, 0, 0], ofReference].map { errorCounts in
        var scores = ModelScores(byReplicate: [:], foldCount: 5, observationCount: 200)
        for (fold, errorCount) in errorCounts.enumerated() {
          let metric = try #require(LinearizedMetric(meanOf: (0..<40).map { $0 < errorCount ? 0 : 1 }))
          scores.byReplicate[fold] = metric.clustered(by: Array(40 * fold..<40 * (fold + 1)))
        }
        return scores
      }
      return try #require(PooledDifference(scores[0], minus: scores[1], isMatched: true))
    }
    #expect(results[0].p > 0.05 && results[1].p < 0.05)
  }

  @Test func `strata of one patient have the variance of the same patients without strata`() throws {
    let outcomes: [Double?] = [1, 0, 0, 1, 1, 1, 0, 1, 0, 1]
    let pooled = try #require(LinearizedMetric(meanOf: outcomes))
    #expect(LinearizedMetric(meanOf: outcomes, strata: Array(outcomes.indices))?.influences == pooled.influences)
    var folds = ModelScores(byReplicate: [:], foldCount: 10, observationCount: 10)
    for (fold, outcome) in outcomes.enumerated() {
      folds.byReplicate[fold] = LinearizedMetric(meanOf: [outcome])?.clustered(by: [fold])
    }
    let expected = try #require(
      ModelScores(byReplicate: [0: pooled], foldCount: 10, observationCount: 10).mean()?.interval)
    #expect(abs(try #require(folds.mean()?.interval).lower - expected.lower) < 1e-9)
  }

  @Test(arguments: [5, 6], [12, 100, 2000])
  func `six to none is significant and five to none is not, as in the sign test`(lead: Int, count: Int) throws {
    let models = [0, lead].map { errorCount in
      ModelScores(LinearizedMetric(meanOf: (0..<count).map { $0 < errorCount ? 0 : 1 }))
    }
    #expect((try #require(PooledDifference(models[0], minus: models[1], isMatched: true)).p < 0.05) == (lead == 6))
  }

  @Test func `difference is significant if and only if its interval excludes 0`() throws {
    var random = RandomGenerator(seed: Self.seed)
    var significantCount = 0
    for study in 0..<2000 {
      let patientCount = 1 + random.uniform(below: 60)
      let patients = (0..<5 + random.uniform(below: 200)).map { _ in random.uniform(below: patientCount) }
      let foldCount = random.uniform() < 0.5 ? nil : 2 + random.uniform(below: 4)
      let knowsPatients = random.uniform() < 0.8
      let arms = (0..<2).map { _ in
        var scores = ModelScores(byReplicate: [:], foldCount: foldCount, observationCount: patients.count)
        let accuracy = 1.2 * random.uniform()
        for replicate in 0...random.uniform(below: 10) {
          let outcomes = patients.map { patient -> Double? in
            guard (patient - replicate).isMultiple(of: foldCount ?? 1) else { return nil }
            return random.uniform() < accuracy ? 1 : 0
          }
          scores.byReplicate[replicate] = LinearizedMetric(meanOf: outcomes).map {
            knowsPatients ? $0.clustered(by: patients) : LinearizedMetric(value: $0.value)
          }
        }
        return scores
      }
      guard let result = PooledDifference(arms[0], minus: arms[1], isMatched: random.uniform() < 0.5) else { continue }
      let excludesZero = result.difference.interval.map { $0.lower > 0 || $0.upper < 0 } ?? false
      try #require((result.p < 0.05) == excludesZero, "study \(study): \(result)")
      if excludesZero { significantCount += 1 }
    }
    #expect((400...1600).contains(significantCount))
  }

  @Test func `mean over labels gains only from patients that they do not share`() throws {
    let metric = try #require(LinearizedMetric(meanOf: (0..<400).map { $0 % 5 == 0 ? 0 : 1 }))
    let label = ModelScores(byReplicate: [0: metric], foldCount: nil, observationCount: 400)
    let means = [0, 400].map {
      ModelScores(meanOf: [label, ModelScores(metric.clustered(by: Array($0..<$0 + 400)))])?.mean()
    }
    let widths = ([label.mean()] + means).compactMap { $0?.interval }.map { $0.upper - $0.lower }
    #expect(abs(widths[1] / widths[0] - 1) < 1e-9 && abs(widths[2] / widths[0] - 0.5.squareRoot()) < 0.01)
  }

  @Test func `label that lacks a fold counts as much as the others`() throws {
    let labels = [[0: 0.9, 1: 0.8, 2: 0.4], [0: 0.4, 1: 0.6]].map { ModelScores(values: $0, foldCount: 3) }
    #expect(isClose(try #require(ModelScores(meanOf: labels)?.mean()).value, 0.6))
  }

  @Test func `patients who are alone in their folds add their variance to a mean of labels`() throws {
    // The errors of the two labels are in different folds, so that the means of all folds are equal.
    let labels = [0, 1].map { label in
      let folds = (0..<10).map { fold in
        (fold, LinearizedMetric(meanOf: (0..<20).map { $0 == 10 * label + fold ? Double((fold + label) % 2) : nil }))
      }
      return ModelScores(
        byReplicate: Dictionary(uniqueKeysWithValues: folds).compactMapValues(\.self), foldCount: 10,
        observationCount: 10)
    }
    let scores = try #require(ModelScores(meanOf: labels))
    let mean = try #require(LinearizedMetric.mean(scores.byReplicate.valuesInKeyOrder))
    #expect(isClose(mean.influences.reduce(0) { $0 + $1 * $1 }, 0.5 * 0.5 / 20))
  }

  /// Returns the AUROC of a model on 1,000 patients, whose scores are spread evenly within each class.
  /// - Parameter ranks: the range of the scores of the positives. That of the others is 0...1.
  private static func auroc(positives: Range<Int>, ranks: ClosedRange<Float>) -> ModelScores {
    let patients = Array(0..<1000)
    let classes = patients.map { positives.contains($0) ? 1 : 0 }
    let logits = patients.flatMap { patient -> [Float] in
      let rank = Float(patient % 100) / 100
      return [0, classes[patient] == 1 ? ranks.lowerBound + rank * (ranks.upperBound - ranks.lowerBound) : rank]
    }
    var outcomes = Outcomes(classCount: 2, trueClasses: classes, predictedClasses: classes, logits: logits)
    outcomes.patients = patients
    var scores = ModelScores(outcomes.auroc)
    scores.observationCount = patients.count
    return scores
  }

  @Test func `only positive of a label makes a mean uncertain`() throws {
    // The rank of one positive is uniform under the null hypothesis, and its influence is 0.
    func scores(_ rank: Float) throws -> ModelScores {
      let common = [0, 200, 400].map { Self.auroc(positives: $0..<$0 + 500, ranks: 0...1) }
      return try #require(ModelScores(meanOf: common + [Self.auroc(positives: 0..<1, ranks: rank...rank)]))
    }

    #expect(try #require(scores(0.95).mean()?.interval).lower < 0.5)
    #expect(try #require(PooledDifference(scores(0.9), minus: scores(0.2), isMatched: true)).p > 0.05)
  }

  @Test func `perfect mean over rare labels is uncertain`() throws {
    let labels = [0..<3, 3..<6].map { Self.auroc(positives: $0, ranks: 2...3) }
    let interval = ModelScores(meanOf: labels)?.mean()?.interval
    #expect(try #require(interval).lower < 0.8)
  }

  @Test func `difference in the mean of labels is that of the means of each patient`() throws {
    func scores(_ value: (Int) -> Double) throws -> ModelScores {
      ModelScores(
        byReplicate: [0: try #require(LinearizedMetric(meanOf: (0..<400).map(value)))], foldCount: nil,
        observationCount: 400)
    }

    func outcome(_ patient: Int, _ period: Int) -> Double {
      patient % period == 0 ? 0 : 1
    }

    let arms = try [(5, 7), (3, 4)].map { first, second in
      let labels = [try scores { outcome($0, first) }, try scores { outcome($0, second) }]
      let mean = try #require(ModelScores(meanOf: labels))
      return [mean, try scores { (outcome($0, first) + outcome($0, second)) / 2 }]
    }
    let tests = zip(arms[0], arms[1]).compactMap { PooledDifference($0, minus: $1, isMatched: true) }
    #expect(abs(tests[0].difference.value - tests[1].difference.value) < 1e-12)
    #expect(isClose(tests[0].p, tests[1].p, relative: 1e-2))
  }

  @Test(arguments: [5, 6]) func `without patients, equal leads are no more evidence than in a rank test`(count: Int)
    throws
  {
    let arms = [0.9, 0.6].map { Self.scores(Array(repeating: $0, count: count), foldCount: nil) }
    #expect(isClose(try #require(PooledDifference(arms[0], minus: arms[1], isMatched: true)).p, 2 / Double(1 << count)))
  }

  @Test func `repeated folds add nothing`() throws {
    let arm = [0.82, 0.85, 0.79, 0.88, 0.84]
    let reference = [0.8, 0.8, 0.81, 0.81, 0.85]
    let results = try [5, 9].map { count in
      let scores = [arm, reference].map { Self.scores(Array(($0 + $0).prefix(count)), foldCount: 5) }
      return try #require(PooledDifference(scores[0], minus: scores[1], isMatched: true))
    }
    #expect(results[0].p == results[1].p && results[0].difference == results[1].difference)
  }

  @Test func `arms that agree on few patients are not certain to be equal`() throws {
    let metric = try #require(LinearizedMetric(meanOf: [Double?](repeating: 1, count: 20)))
    let scores = ModelScores(byReplicate: [0: metric, 1: metric, 2: metric], foldCount: nil, observationCount: 20)
    let interval = try #require(PooledDifference(scores, minus: scores, isMatched: true)?.difference.interval)
    #expect(interval.upper > 0.139 && interval.lower < -0.139, "Clopper and Pearson's limit for 0 of 20")
    #expect(try #require(scores.mean()?.interval).lower < 0.85)
  }

  /// Returns the balanced accuracy of a model without randomness.
  private static func model(_ areCorrect: [Bool], classes: [Int], patients: [Int]) throws -> ModelScores {
    let metric = try #require(LinearizedMetric(meanOf: areCorrect.map { $0 ? 1 : 0 }, strata: classes))
    var scores = ModelScores(
      byReplicate: [0: metric.clustered(by: patients)], foldCount: nil, observationCount: patients.count)
    scores.areDeterministic = true
    return scores
  }

  @Test(arguments: [3, 4, 8], [1, 3]) func `rare class neither hides a large lead nor makes one`(
    classCount: Int, rareCount: Int
  ) throws {
    let classes = (0..<90 * (classCount - 1) + rareCount).map { $0 / 90 }
    func model(tenths: Int, findsRare: Bool) throws -> ModelScores {
      let areCorrect = classes.enumerated().map { $1 == classCount - 1 ? findsRare : $0 % 10 < tenths }
      return try Self.model(areCorrect, classes: classes, patients: Array(classes.indices))
    }

    let weak = try model(tenths: 4, findsRare: false)
    for (tenths, findsRare) in [(10, true), (10, false), (4, true)] {
      let other = try model(tenths: tenths, findsRare: findsRare)
      #expect((try #require(PooledDifference(other, minus: weak, isMatched: true)).p < 0.05) == (tenths == 10))
    }
  }

  @Test(arguments: [(9, true), (5, false)]) func `lead on each of few slides counts if a sign test can show it`(
    slideCount: Int, isFound: Bool
  ) throws {
    let tiles = 0..<60 * slideCount
    let models = try [42, 34].map { correctCount in
      try Self.model(
        tiles.map { $0 % 60 < correctCount + $0 / 60 % 3 }, classes: tiles.map { $0 % 2 },
        patients: tiles.map { $0 / 60 })
    }
    #expect((try #require(PooledDifference(models[0], minus: models[1], isMatched: true)).p < 0.05) == isFound)
    #expect(models[0].isAboveChance(0.5))
  }

  /// `scipy.stats.ttest_1samp` gives the p-value of the paired test above.
  @Test func `one model without randomness is compared with all seeds of another arm`() throws {
    var probe = Self.scores([0.8], foldCount: nil)
    probe.areDeterministic = true
    let arm = Self.scores([0.82, 0.85, 0.81, 0.87, 0.84, 0.79, 0.83, 0.8], foldCount: nil)
    #expect(abs(try #require(PooledDifference(arm, minus: probe, isMatched: true)).p - 0.027238682250) < 1e-9)
  }

  @Test func `identical replicates count once, and can decide`() throws {
    let results = try [1, 5].map { count in
      let scores = try [90, 60].map { correctCount in
        let metric = try #require(LinearizedMetric(meanOf: (0..<100).map { $0 < correctCount ? 1 : 0 }))
        var scores = ModelScores(
          byReplicate: Dictionary(uniqueKeysWithValues: (0..<count).map { ($0, metric) }), foldCount: nil,
          observationCount: 100)
        scores.areDeterministic = true
        return scores
      }
      return try #require(PooledDifference(scores[0], minus: scores[1], isMatched: true))
    }
    #expect(results.allSatisfy { $0.unitCount == 1 && $0.modelVariance == 0 && $0.p < 0.001 })
    #expect(isClose(results[0].p, results[1].p, relative: 1e-6))
  }

  @Test func `intervals stay in their range, contain their estimate, and are wide for four positives`() throws {
    let scattered = [[1.0, 0], [0, 1]].map { Self.scores($0 + $0 + $0, foldCount: 6) }
    let difference = try #require(
      PooledDifference(scattered[0], minus: scattered[1], isMatched: true)?.difference.interval)
    #expect(difference.lower == -1 && difference.upper == 1)
    for count in 8...200 {
      let metric = try #require(LinearizedMetric(meanOf: [Double?](repeating: 1, count: count)))
      #expect(ModelScores(metric).mean()?.interval?.upper == 1)
    }
    #expect(try #require(Self.auroc(positives: 0..<4, ranks: 2...3).mean()?.interval).lower < 0.52)
  }

  /// `sklearn.metrics.roc_curve` gives the points (0, 0.5), (0.5, 1) and (1, 1) for these scores, with a tie.
  @Test func `ROC curve is linear within ties`() throws {
    let scores: [Float] = [0.9, 0.5, 0.5, 0.1]
    let predictions = Outcomes(
      classCount: 2, trueClasses: [1, 1, 0, 0], predictedClasses: [1, 0, 0, 0], logits: scores.flatMap { [0, $0] })
    #expect(predictions.truePositiveRates(at: [0, 0.25, 0.5, 1]) == [0.5, 0.75, 1, 1])
  }
}
