/// The patients of each class that a metric was measured on, and how many observations of each have counted.
package struct PatientCounts: Sendable {
  private var counts: [Int: [Int: Int]]

  /// - Parameter counts: the number of observations, by class and by patient.
  package init(_ counts: [Int: [Int: Int]] = [:]) {
    self.counts = counts
  }

  /// Adds the observations of one model. A patient whom several models have tested counts once.
  /// - Parameters:
  ///   - patients: the patient of each observation.
  ///   - classes: the class of each observation.
  ///   - weights: the weight of each observation in the metric. Those with the weight 0 are left out.
  package mutating func add(patients: [Int], classes: [Int], weights: [Double]) {
    var added: [Int: [Int: Int]] = [:]
    for (index, weight) in zip(patients.indices, weights) where weight > 0 {
      added[classes[index], default: [:]][patients[index], default: 0] += 1
    }
    for (classIndex, byPatient) in added {
      counts[classIndex, default: [:]].merge(byPatient, uniquingKeysWith: max)
    }
  }

  /// The number of distinct patients. A patient may be in several classes.
  package var patientCount: Int { Set(counts.values.flatMap(\.keys)).count }

  package var observationCount: Int { counts.values.flatMap(\.values).reduce(0, +) }

  /// The number of patients in each class, in ascending order.
  package var classSizes: [Int] { counts.values.map(\.count).sorted() }
}
