import Foundation
import Randomness
import Statistics
import TestKit
import Testing

/// Simulated studies whose truth is known. The tests print the rates that the manual's `statistics.md` lists.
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
      var scores = ModelScores(byReplicate: byReplicate, foldCount: design.foldCount, patientCount: patientCount)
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
      let interval = try #require(result.interval)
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
      patientCount: 0)
  }

  /// `scipy.stats.ttest_rel`, and the same with the variance multiplied by 1 + 5 / 4.
  @Test(arguments: [(nil, 0.023606636647), (5, 0.076596704641)] as [(Int?, Double)])
  func `without patients, the test is the paired or the corrected t-test`(foldCount: Int?, p: Double) throws {
    let arm = Self.scores([0.82, 0.85, 0.79, 0.88, 0.84], foldCount: foldCount)
    let reference = Self.scores([0.8, 0.8, 0.78, 0.81, 0.8], foldCount: foldCount)
    let result = try #require(PooledDifference(arm, minus: reference, isMatched: true))
    #expect(abs(result.p - p) < 1e-9)
  }

  @Test func `folds of stable arms count only through their patients`() throws {
    // The arm is right for all 200 patients, and the reference errs for 20 in the first fold and 5 in the second.
    let intervals = try [false, true].map { areStable in
      let scores = try [[0, 0, 0, 0, 0], [20, 5, 0, 0, 0]].map { errorCounts in
        var scores = ModelScores(byReplicate: [:], foldCount: 5, patientCount: 200)
        for (fold, errorCount) in errorCounts.enumerated() {
          let metric = try #require(LinearizedMetric(meanOf: (0..<40).map { $0 < errorCount ? 0 : 1 }))
          scores.byReplicate[fold] = metric.clustered(by: Array(40 * fold..<40 * (fold + 1)))
        }
        scores.areStable = areStable
        return scores
      }
      return try #require(PooledDifference(scores[0], minus: scores[1], isMatched: true)?.interval)
    }
    #expect(intervals[0].lower < 0 && intervals[1].lower > 0)
  }

  @Test func `strata of one patient have the variance of the same patients without strata`() throws {
    let outcomes: [Double?] = [1, 0, 0, 1, 1, 1, 0, 1, 0, 1]
    let pooled = try #require(LinearizedMetric(meanOf: outcomes))
    #expect(LinearizedMetric(meanOf: outcomes, strata: Array(outcomes.indices))?.influences == pooled.influences)
    var folds = ModelScores(byReplicate: [:], foldCount: 10, patientCount: 10)
    for (fold, outcome) in outcomes.enumerated() {
      folds.byReplicate[fold] = LinearizedMetric(meanOf: [outcome])?.clustered(by: [fold])
    }
    let expected = try #require(ModelScores(byReplicate: [0: pooled], foldCount: 10, patientCount: 10).mean()?.interval)
    #expect(abs(try #require(folds.mean()?.interval).lower - expected.lower) < 1e-9)
  }

  /// `scipy.stats.ttest_rel` with `alternative="greater"` gives a p of 0.0088.
  @Test func `given models are compared by a one-sided paired t test`() throws {
    let accuracies = try [0..<4, 4..<18].map { errors in
      let metric = try #require(LinearizedMetric(meanOf: (0..<100).map { errors.contains($0) ? 0 : 1 }))
      return try #require(MeasuredAccuracy(ModelScores(byReplicate: [0: metric], foldCount: nil, patientCount: 100)))
    }
    #expect(accuracies[0].exceeds(accuracies[1], testCount: 5) && !accuracies[0].exceeds(accuracies[1], testCount: 6))
    #expect(!accuracies[1].exceeds(accuracies[0]))
  }

  @Test func `mean over labels gains only from patients that they do not share`() throws {
    let metric = try #require(LinearizedMetric(meanOf: (0..<400).map { $0 % 5 == 0 ? 0 : 1 }))
    let label = ModelScores(byReplicate: [0: metric], foldCount: nil, patientCount: 400)
    let means = [0, 400].map {
      ModelScores.averaging([label, label], patients: [Array(0..<400), Array($0..<$0 + 400)])?.mean()
    }
    let widths = ([label.mean()] + means).compactMap { $0?.interval }.map { $0.upper - $0.lower }
    #expect(abs(widths[1] / widths[0] - 1) < 1e-9 && abs(widths[2] / widths[0] - 0.5.squareRoot()) < 0.01)
  }

  @Test func `label that lacks a fold counts as much as the others`() throws {
    let labels = [[0: 0.9, 1: 0.8, 2: 0.4], [0: 0.4, 1: 0.6]].map { ModelScores(values: $0, foldCount: 3) }
    #expect(isClose(try #require(ModelScores.averaging(labels, patients: [[], []])?.mean()).value, 0.6))
  }

  @Test func `patients who are alone in their folds add their variance to a mean of labels`() throws {
    // The errors of the two labels are in different folds, so that the means of all folds are equal.
    let labels = [0, 1].map { label in
      let folds = (0..<10).map { fold in
        (fold, LinearizedMetric(meanOf: (0..<10).map { $0 == fold ? Double((fold + label) % 2) : nil }))
      }
      return ModelScores(
        byReplicate: Dictionary(uniqueKeysWithValues: folds).compactMapValues(\.self), foldCount: 10, patientCount: 10)
    }
    let scores = try #require(ModelScores.averaging(labels, patients: [Array(0..<10), Array(10..<20)]))
    let mean = try #require(LinearizedMetric.mean(scores.byReplicate.valuesInKeyOrder))
    #expect(isClose(mean.influences.reduce(0) { $0 + $1 * $1 }, 0.5 * 0.5 / 20))
  }

  @Test func `only positive of a label makes a mean uncertain`() throws {
    // The rank of one positive is uniform under the null hypothesis, and its influence is 0.
    func scores(_ rank: Double) throws -> ModelScores {
      let labels = [(rank, 1), (0.5, 500), (0.5, 500), (0.5, 500)].map { value, count in
        var label = ModelScores(
          byReplicate: [0: LinearizedMetric(value: value, influences: [0.01])], foldCount: nil, patientCount: 1000)
        label.strata = [1000 - count, count]
        return label
      }
      return try #require(ModelScores.averaging(labels, patients: [[0], [1], [2], [3]]))
    }

    #expect(try #require(scores(0.95).mean()?.interval).lower < 0.5)
    #expect(try #require(PooledDifference(scores(0.9), minus: scores(0.2), isMatched: true)).p > 0.05)
  }

  @Test func `perfect mean over rare labels is uncertain`() throws {
    let metric = try #require(LinearizedMetric(meanOf: (0..<300).map { _ in 1 }))
    var label = ModelScores(byReplicate: [0: metric], foldCount: nil, patientCount: 300)
    label.strata = [297, 3]
    let interval = ModelScores.averaging([label, label], patients: [Array(0..<300), Array(0..<300)])?.mean()?.interval
    #expect(try #require(interval).lower < 0.8)
  }

  @Test func `difference in the mean of labels is that of the means of each patient`() throws {
    func scores(_ value: (Int) -> Double) throws -> ModelScores {
      ModelScores(
        byReplicate: [0: try #require(LinearizedMetric(meanOf: (0..<400).map(value)))], foldCount: nil,
        patientCount: 400)
    }

    func outcome(_ patient: Int, _ period: Int) -> Double {
      patient % period == 0 ? 0 : 1
    }

    // The second label numbers its patients backwards.
    let arms = try [(5, 7), (3, 4)].map { first, second in
      let labels = [try scores { outcome($0, first) }, try scores { outcome(399 - $0, second) }]
      let mean = try #require(ModelScores.averaging(labels, patients: [Array(0..<400), (0..<400).reversed()]))
      return [mean, try scores { (outcome($0, first) + outcome($0, second)) / 2 }]
    }
    let tests = zip(arms[0], arms[1]).compactMap { PooledDifference($0, minus: $1, isMatched: true) }
    #expect(abs(tests[0].difference.value - tests[1].difference.value) < 1e-12)
    #expect(abs(tests[0].variance / tests[1].variance - 1) < 1e-9)
  }

  @Test func `repeated folds add nothing`() throws {
    let arm = [0.82, 0.85, 0.79, 0.88, 0.84]
    let reference = [0.8, 0.8, 0.81, 0.81, 0.85]
    let results = try [5, 9].map { count in
      let scores = [arm, reference].map { Self.scores(Array(($0 + $0).prefix(count)), foldCount: 5) }
      return try #require(PooledDifference(scores[0], minus: scores[1], isMatched: true))
    }
    #expect(results[0].p == results[1].p && results[0].interval == results[1].interval)
  }

  @Test func `arms that agree on few patients are not certain to be equal`() throws {
    let metric = try #require(LinearizedMetric(meanOf: [Double?](repeating: 1, count: 20)))
    let scores = ModelScores(byReplicate: [0: metric, 1: metric, 2: metric], foldCount: nil, patientCount: 20)
    let interval = try #require(PooledDifference(scores, minus: scores, isMatched: true)?.interval)
    #expect(interval.upper > 0.139 && interval.lower < -0.139, "Clopper and Pearson's limit for 0 of 20")
    #expect(try #require(scores.mean()?.interval).lower < 0.85)
  }

  /// Returns the balanced accuracy of a model without randomness.
  private static func model(_ areCorrect: [Bool], classes: [Int], patients: [Int]) throws -> ModelScores {
    let metric = try #require(LinearizedMetric(meanOf: areCorrect.map { $0 ? 1 : 0 }, strata: classes))
    var scores = ModelScores(
      byReplicate: [0: metric.clustered(by: patients)], foldCount: nil, patientCount: Set(patients).count)
    scores.strata = Dictionary(zip(classes, patients.map { Set([$0]) })) { $0.union($1) }.values.map(\.count)
    scores.imagesPerPatient = Double(patients.count) / Double(scores.patientCount)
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
    #expect((try #require(models[0].mean()?.interval).lower > 0.5) == isFound)
  }

  /// `scipy.stats.ttest_1samp` gives the p-value of the paired test above.
  @Test func `one model without randomness is compared with all seeds of another arm`() throws {
    var probe = Self.scores([0.8], foldCount: nil)
    probe.areDeterministic = true
    let arm = Self.scores([0.82, 0.85, 0.81, 0.87, 0.84], foldCount: nil)
    #expect(abs(try #require(PooledDifference(arm, minus: probe, isMatched: true)).p - 0.023606636647) < 1e-9)
  }

  @Test func `identical replicates count once, and can decide`() throws {
    let results = try [1, 5].map { count in
      let scores = try [90, 60].map { correctCount in
        let metric = try #require(LinearizedMetric(meanOf: (0..<100).map { $0 < correctCount ? 1 : 0 }))
        var scores = ModelScores(
          byReplicate: Dictionary(uniqueKeysWithValues: (0..<count).map { ($0, metric) }), foldCount: nil,
          patientCount: 100)
        scores.areDeterministic = true
        return scores
      }
      return try #require(PooledDifference(scores[0], minus: scores[1], isMatched: true))
    }
    #expect(results.allSatisfy { $0.unitCount == 1 && $0.modelVariance == 0 && $0.p < 0.001 })
    #expect(abs(results[0].variance - results[1].variance) < 1e-12)
  }

  @Test func `intervals stay in their range, contain their estimate, and are wide for four positives`() throws {
    let scattered = [[0.9, 0.3], [0.2, 0.5]].map { Self.scores($0, foldCount: 2) }
    let difference = try #require(PooledDifference(scattered[0], minus: scattered[1], isMatched: true)?.interval)
    #expect(difference.lower == -1 && difference.upper == 1)
    for count in 8...200 {
      let metric = try #require(LinearizedMetric(meanOf: [Double?](repeating: 1, count: count)))
      var scores = ModelScores(byReplicate: [0: metric], foldCount: nil, patientCount: count)
      #expect(scores.mean()?.interval?.upper == 1)
      scores.strata = [4]
      #expect(try #require(scores.mean()?.interval).lower < 0.51)
    }
  }

  /// `sklearn.metrics.roc_curve` gives the points (0, 0.5), (0.5, 1) and (1, 1) for these scores, with a tie.
  @Test func `ROC curve is linear within ties`() throws {
    let scores: [Float] = [0.9, 0.5, 0.5, 0.1]
    let predictions = try #require(
      ClassifierPredictions(
        classCount: 2, trueClasses: [1, 1, 0, 0], predictedClasses: [1, 0, 0, 0],
        logits: scores.flatMap { [0, $0] }))
    #expect(predictions.truePositiveRates(at: [0, 0.25, 0.5, 1]) == [0.5, 0.75, 1, 1])
  }
}
