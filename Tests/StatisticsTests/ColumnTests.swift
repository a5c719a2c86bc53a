import Foundation
import Randomness
import Statistics
import TestKit
import Testing

/// The tests of whether a column is associated with the class, and of whether models follow it.
@Suite struct ColumnTests {
  /// The images of BUS-UCLM without and with marks, in the classes benign, malignant and normal.
  private static let marks = [[84, 36, 409], [90, 54, 10]]

  /// From `mutual_info_score` of scikit-learn 1.9.
  @Test func `mutual information is in bits`() {
    #expect(isClose(mutualInformation(Self.marks), 0.287_788_408_599_276, relative: 1e-9))
    #expect(isClose(mutualInformation([[5, 0], [0, 5]]), 1) && mutualInformation([[2, 4], [3, 6]]) < 1e-12)
  }

  @Test func `only an obvious association ends the permutations early`() {
    let classes = (0..<200).map { $0 % 2 }
    let test = AssociationTest(classes: classes, patients: Array(0..<200), columnCount: 2)
    var random = RandomGenerator(seed: 1)
    for (agreeingCount, expectedCount) in [(190, 100), (140, 399)] {
      var count = 0
      let isAssociated = test.isAssociated(classes.enumerated().map { $0 < agreeingCount ? $1 : 1 - $1 }) { size in
        count += 1
        return random.permutation(of: size)
      }
      #expect(isAssociated && count == expectedCount)
    }
  }

  /// Simulated patients with very different numbers of images. Their classes, values and errors are correlated.
  struct Design: CustomTestStringConvertible {
    let testDescription: String
    var patientCount = 38
    var meanImageCount = 15.0

    /// The frequencies of the classes, of which the first is the healthy one.
    var classFrequencies = [0.61, 0.26, 0.13]

    /// The correlations within a patient, of what decides the class, the value and the error of an image.
    var correlations = (classes: 0.4, values: 0.5, errors: 0.4)

    /// The frequency of the value 1 in each class.
    var valueFrequencies = [0.03, 0.52, 0.6]

    /// How often the images of each class are predicted to be ill, without the value 1.
    var alarmRates = [0.2, 0.55, 0.6]
  }

  private struct Study {
    var patients: [Int] = []
    var classes: [Int] = []
    private var random: RandomGenerator
    private let design: Design

    init(_ design: Design, seed: Int) {
      self.design = design
      random = RandomGenerator(seed: UInt64(seed))
      for patient in 0..<design.patientCount {
        let count = design.meanImageCount > 1 ? Int(design.meanImageCount * exp(0.7 * random.normal())) : 1
        patients += repeatElement(patient, count: min(max(count, 1), 80))
      }
      classes = values(frequencies: design.classFrequencies, correlation: design.correlations.classes)
    }

    /// Returns a uniform number for each image.
    private mutating func uniforms(correlation: Double) -> [Double] {
      let shared = (0..<design.patientCount).map { _ in random.normal() }
      return patients.map { patient in
        let own = random.normal()
        return NormalDistribution.upperTail(
          correlation.squareRoot() * shared[patient] + (1 - correlation).squareRoot() * own)
      }
    }

    /// Returns a column that is independent of the class.
    mutating func values(frequencies: [Double], correlation: Double) -> [Int] {
      let limits = frequencies.indices.dropLast().map { frequencies[...$0].reduce(0, +) }
      return uniforms(correlation: correlation).map { number in limits.count { $0 < number } }
    }

    /// Returns which of some columns the screening finds.
    mutating func screen(_ columns: [[Int]]) -> [Bool] {
      let test = AssociationTest(classes: classes, patients: patients, columnCount: columns.count)
      return columns.map { column in test.isAssociated(column) { random.permutation(of: $0) } }
    }

    mutating func associatedColumn() -> [Int] {
      let numbers = uniforms(correlation: design.correlations.values)
      return zip(numbers, classes).map { $0 < design.valueFrequencies[$1] ? 1 : 0 }
    }

    /// Returns whether models are said to follow a column, if its value 1 raises their alarms by `effect`.
    mutating func areFollowing(_ column: [Int], effect: Double, testCount: Int, usesLogits: Bool = true) -> Bool {
      let numbers = uniforms(correlation: design.correlations.errors)
      let alarms = classes.indices.map { image -> Double in
        let rate = design.alarmRates[classes[image]] + effect * Double(column[image])
        let logit = NormalDistribution.quantile(rate) - NormalDistribution.quantile(numbers[image])
        return usesLogits ? logit : logit > 0 ? 1 : 0
      }
      let slope = Slope(x: column.map(Double.init), y: alarms, strata: classes, clusters: patients)
      return Double(testCount) * (slope?.p ?? 1) < significanceLevel && slope?.value ?? 0 > 0
    }
  }

  private static let studyCount = isThorough ? 4_000 : 500

  private static let designs = [
    Design(testDescription: "like BUS-UCLM"),
    Design(
      testDescription: "constant within patients", classFrequencies: [0.6, 0.4], correlations: (1, 1, 0.6),
      valueFrequencies: [0.15, 0.7], alarmRates: [0.2, 0.7]),
    Design(
      testDescription: "only the value is constant", classFrequencies: [0.5, 0.5], correlations: (0.4, 1, 0.6),
      valueFrequencies: [0.2, 0.6], alarmRates: [0.3, 0.7]),
    Design(
      testDescription: "twelve patients", patientCount: 12, classFrequencies: [0.5, 0.5], correlations: (0.4, 0.5, 0.6),
      valueFrequencies: [0.1, 0.6], alarmRates: [0.3, 0.7]),
    Design(
      testDescription: "rare value", patientCount: 100, meanImageCount: 6, classFrequencies: [0.7, 0.3],
      correlations: (1, 1, 0.8), valueFrequencies: [0.02, 0.2], alarmRates: [0.3, 0.8]),
    Design(
      testDescription: "one image per patient", patientCount: 200, meanImageCount: 1, classFrequencies: [0.8, 0.2],
      valueFrequencies: [0.01, 0.2], alarmRates: [0.3, 0.85]),
  ]

  private func rate(in design: Design, where happens: (inout Study) -> Bool) -> Double {
    let count = (0..<Self.studyCount).count { seed in
      var study = Study(design, seed: seed)
      return happens(&study)
    }
    return Double(count) / Double(Self.studyCount)
  }

  @Test(arguments: designs) func `at most 5 percent of the studies name an unrelated column`(design: Design) {
    let frequencies = [[0.5, 0.5], [0.95, 0.05], [Double](repeating: 0.125, count: 8)]
    let named = rate(in: design) { study in
      let columns = frequencies.map { study.values(frequencies: $0, correlation: design.correlations.values) }
      return study.screen(columns).contains(true)
    }
    #expect(named <= 0.05)
  }

  /// The rate is that of a report with a single test, and counts the studies that do not name the column too.
  @Test(arguments: designs, [true, false])
  func `at most 5 percent say that models follow an invisible column`(design: Design, usesLogits: Bool) {
    let followed = rate(in: design) { study in
      let column = study.associatedColumn()
      return study.areFollowing(column, effect: 0, testCount: 1, usesLogits: usesLogits)
    }
    #expect(followed <= 0.05)
  }

  /// It is one of three columns, and the report tests two arms.
  @Test func `column as strong as the marks of BUS-UCLM is named and followed in 80 percent`() {
    let found = rate(in: Self.designs[0]) { study in
      let others = (0..<2).map { _ in study.values(frequencies: [0.9, 0.1], correlation: 0.5) }
      let column = study.associatedColumn()
      return study.screen([column] + others)[0] && study.areFollowing(column, effect: 0.31, testCount: 2)
    }
    #expect(found >= 0.8)
  }
}
