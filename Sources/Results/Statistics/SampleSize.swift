import Foundation

/// The numbers of patients that limit what a test set can show, whatever the variance of its results.
package struct SampleSize: Sendable {
  /// The patients of each stratum, such as a class, in ascending order. The strata count equally in the metric.
  private let counts: [Int]

  /// The number of all patients, some of whom may be in several strata.
  private let total: Int
  private let imagesPerPatient: Double
  private let taskCount: Int

  /// With fewer patients, even a sign test in which all agree is not significant.
  package static let minPatientCount = 6

  /// - Parameters:
  ///   - strata: the number of patients in each; empty if every patient counts the same.
  ///   - taskCount: the number of tasks, such as labels, each of which is another look at a patient.
  package init(patientCount: Int, strata: [Int] = [], imagesPerPatient: Double = 1, taskCount: Int = 1) {
    self.taskCount = taskCount
    total = max(patientCount, 1)
    self.imagesPerPatient = max(imagesPerPatient, 1)
    let sorted = strata.filter { $0 > 0 }.sorted()
    // Each of two classes is judged against the other, so that the smaller one limits both.
    counts = sorted.count > 2 ? sorted : [min(sorted.first.map { $0 * sorted.count } ?? total, total)]
  }

  /// The number of equally weighted patients that would be as precise (Kish, Survey Sampling, 1965).
  package var effectiveCount: Int { min(observationCount, total) }

  /// The same, if a patient counts once for each task.
  private var observationCount: Int {
    let count = Double(counts.count * counts.count) / counts.reduce(0) { $0 + 1 / Double($1) }
    return min(Int(count.rounded()), total * taskCount)
  }

  /// The number of independent observations that the images can be worth if their patients agree.
  var maxIndependentCount: Double {
    effectiveCount < Self.minPatientCount
      ? Double(effectiveCount) : Double(observationCount) * imagesPerPatient.squareRoot()
  }

  /// Returns the smallest half-width of the 95 % interval of a difference.
  ///
  /// A sample of n patients may lack a kind that makes up about 3 in n of them (the rule of three). That holds for the
  /// smallest stratum, for the two smallest together, and so on, each with its share of the metric.
  func minHalfWidth(of difference: LinearizedMetric) -> Double {
    // One image is right or wrong. The mean of many differs between the arms about as much as in the known patients.
    let largest = abs(difference.value) + Double(effectiveCount) * (difference.influences.map(abs).max() ?? 1)
    let scale = min(max(largest, 1 / imagesPerPatient.squareRoot()), 1)
    var count = 0
    var halfWidth = 0.0
    for (index, size) in counts.enumerated() {
      count = min(count + size, total)
      let share = Double(index + 1) / Double(counts.count)
      // Strata that are too small for a sign test can owe all of their share to chance.
      let unseen = 1 - pow(GroupComparison.significanceLevel, 1 / Double(count))
      halfWidth = max(halfWidth, share * (count < Self.minPatientCount ? 1.05 : unseen * scale))
    }
    // This covers all differences of fractions.
    return count < Self.minPatientCount ? 2 : halfWidth
  }
}
