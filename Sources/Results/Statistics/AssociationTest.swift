import Foundation

/// A permutation test of whether a column of values is associated with the class, in which the patients are the
/// independent units. Class and value may both differ between the images of a patient.
///
/// The statistic is the mutual information of a table in which each patient has the weight 1. A permutation gives each
/// patient the values of another one, in their order, stretched or thinned to the patient's own number of images. This
/// keeps the correlation within patients. The test is exact if all patients have equally many images, or if each has a
/// single value. Otherwise, stretching repeats values, which makes it conservative.
package struct AssociationTest: Sendable {
  /// The probability that any of the columns is found although none is associated with the class.
  package static let level = 0.025

  /// More patients would only find associations that are too weak to be a shortcut.
  private static let maxPatientCount = 3_000

  /// About this many images are tested, but at least `minImagesPerPatient` of each patient who has as many.
  private static let maxImageCount = 12_000

  private static let minImagesPerPatient = 4

  /// The test ends when this many permutations have reached the statistic (Besag and Clifford, Biometrika 78, 1991).
  private static let maxReachedCount = 5

  /// An association is beyond doubt if its G statistic exceeds this, and ten times that of the first permutations.
  /// All others would take minutes for a table of findings, each of which is tested against each other one.
  private static let obvious = (statistic: 100.0, permutationCount: 100)

  private let classes: [Int]
  private let classCount: Int

  /// The indices of each patient's images.
  private let patients: [[Int]]

  private let permutationCount: Int

  /// - Parameters:
  ///   - classes: the class of each image, from 0.
  ///   - patients: for each image, a number that the images of a patient have in common.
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
    // With fewer than `maxReachedCount` of these, the p-value is at most the corrected level.
    permutationCount = Int((Double(Self.maxReachedCount * max(columnCount, 1)) / Self.level).rounded()) - 1
  }

  /// - Parameters:
  ///   - values: the value of each image, from 0.
  ///   - permutation: returns a random order of the numbers below a count.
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
      // Equal tables can differ by rounding.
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

/// - Parameter weights: rows x columns.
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
