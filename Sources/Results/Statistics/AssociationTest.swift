import Foundation

/// A permutation test of whether a column of values is associated with the class, in which the patients are the
/// independent units. Class and value may both differ between the images of a patient.
///
/// The test statistic is the mutual information between value and class, with the images weighted so that each patient
/// has a total weight of 1. A permutation gives each patient the sequence of values of another patient, resampled to
/// the receiving patient's number of images. This preserves the correlation within patients. The test is exact if all
/// patients have equally many images, or if each patient has a single value. Otherwise, the resampling repeats values,
/// which makes the test conservative.
package struct AssociationTest: Sendable {
  /// The family-wise error rate: the probability of reporting any column although no column is associated with the
  /// class.
  package static let level = 0.025

  /// The number of patients to which larger datasets are subsampled. More patients would only reveal associations that
  /// are too weak to be a shortcut.
  private static let maxPatientCount = 3_000

  /// The approximate number of images to which larger datasets are subsampled. Each patient keeps at least
  /// `minImagesPerPatient` images, or all images if the patient has fewer.
  private static let maxImageCount = 12_000

  private static let minImagesPerPatient = 4

  /// The test stops early, with no association found, once this many permutations have a statistic at least as large as
  /// the observed statistic (Besag and Clifford, Biometrika 78, 1991).
  private static let maxReachedCount = 5

  /// The limits for accepting an obvious association early: its G statistic must exceed `statistic`, and be more than
  /// ten times the statistic of each of the first `permutationCount` permutations. Running all permutations would take
  /// minutes for a table of diagnoses in which every column is tested against every label.
  private static let obvious = (statistic: 100.0, permutationCount: 100)

  private let classes: [Int]
  private let classCount: Int

  /// The indices of each patient's images.
  private let patients: [[Int]]

  private let permutationCount: Int

  /// - Parameters:
  ///   - classes: the class index of each image, from 0.
  ///   - patients: the patient number of each image. Images of the same patient have the same number.
  ///   - columnCount: the number of columns that are tested, for which Bonferroni's correction is made.
  package init(classes: [Int], patients: [Int], columnCount: Int) {
    func sample<Element>(_ elements: [Element], _ maxCount: Int) -> [Element] {
      elements.count > maxCount ? (0..<maxCount).map { elements[$0 * elements.count / maxCount] } : elements
    }

    let all = Dictionary(grouping: patients.indices) { patients[$0] }.values.sorted { $0[0] < $1[0] }
    let chosen = sample(all, Self.maxPatientCount)
    let imagesPerPatient = max(Self.maxImageCount / max(chosen.count, 1), Self.minImagesPerPatient)
    self.patients = chosen.map { sample($0, imagesPerPatient) }
    self.classes = classes
    classCount = (classes.max() ?? 0) + 1
    // The number of permutations is chosen so that, if fewer than `maxReachedCount` of them reach the observed
    // statistic, the p-value is at most `level / columnCount`.
    permutationCount = Int((Double(Self.maxReachedCount * max(columnCount, 1)) / Self.level).rounded()) - 1
  }

  /// Returns whether a column is significantly associated with the class.
  /// - Parameters:
  ///   - values: for each image, the index of its value in the column, from 0.
  ///   - permutation: takes a count n, and returns a random permutation of `0..<n`.
  package func isAssociated(_ values: [Int], permutation: (Int) -> [Int]) -> Bool {
    let valueCount = (values.max() ?? 0) + 1

    func information(donors: [Int]) -> Double {
      var weights = [Double](repeating: 0, count: valueCount * classCount)
      for (images, donor) in zip(patients, donors) {
        let others = patients[donor]
        let weight = 1 / Double(images.count)
        for (position, image) in images.enumerated() {
          let value = values[others[(2 * position + 1) * others.count / (2 * images.count)]]
          weights[value * classCount + classes[image]] += weight
        }
      }
      return mutualInformation(weights, columnCount: classCount)
    }

    let observed = information(donors: Array(patients.indices))
    var reachedCount = 0
    var isObvious = 2 * log(2) * Double(patients.count) * observed > Self.obvious.statistic
    for number in 1...permutationCount {
      let permuted = information(donors: permutation(patients.count))
      // The tolerance is needed because equal tables can give statistics that differ by rounding errors.
      if permuted >= observed - 1e-9 { reachedCount += 1 }
      if reachedCount == Self.maxReachedCount { return false }
      isObvious = isObvious && observed > 10 * permuted
      if isObvious, number == Self.obvious.permutationCount { break }
    }
    return true
  }
}

/// Returns the mutual information of the rows and columns of a table of counts, in bits (Shannon, 1948).
package func mutualInformation(_ counts: [[Int]]) -> Double {
  mutualInformation(counts.joined().map(Double.init), columnCount: max(counts.first?.count ?? 0, 1))
}

/// - Parameter weights: the table as a flat array in row-major order, rows x columns.
private func mutualInformation(_ weights: [Double], columnCount: Int) -> Double {
  var rowSums = [Double](repeating: 0, count: weights.count / columnCount)
  var columnSums = [Double](repeating: 0, count: columnCount)
  for (index, weight) in weights.enumerated() {
    rowSums[index / columnCount] += weight
    columnSums[index % columnCount] += weight
  }
  let total = rowSums.reduce(0, +)
  var information = 0.0
  for (index, weight) in weights.enumerated() where weight > 0 {
    information +=
      weight / total * log2(weight * total / (rowSums[index / columnCount] * columnSums[index % columnCount]))
  }
  return max(information, 0)
}
