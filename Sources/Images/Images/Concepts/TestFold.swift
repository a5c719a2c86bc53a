/// The test images of a fold, by which the values of cues are matched with a model's predictions.
package struct TestFold: Codable, Sendable, Equatable {
  package let positions: [Int]
  package let classes: [Int]
  let patients: [Int]

  package init(_ images: ImageDataset) {
    positions = images.positions
    classes = images.classIndices
    patients = images.patients
  }

  package var isValid: Bool { classes.count == positions.count && patients.count == positions.count }
}

extension [TestFold] {
  /// The numbers of patients whom cues must mislead about for an accuracy: in a class, and in all.
  private static let minPatientCounts = (perClass: 5, total: 10)

  /// Returns, for each fold, the images in which cues mislead, and those of the same classes in which they agree; `nil`
  /// if they are too few.
  ///
  /// If the cues mislead in most test images, or in all of a class, the few others are more likely errors in finding
  /// the cues. `agreeing` is then `nil`, if they mislead in every class.
  /// - Parameter agreements: for each fold and image, whether the cues agree with its class; `nil` if that is unknown.
  package func contrast(by agreements: [[Bool?]]) -> (misleading: [[Int]], agreeing: [[Int]]?)? {
    func patientCounts(agreeing: Bool) -> [Int: Int] {
      var patients: [Int: Set<Int>] = [:]
      for (fold, agreement) in zip(self, agreements) {
        for row in agreement.indices where agreement[row] == agreeing {
          patients[fold.classes[row], default: []].insert(fold.patients[row])
        }
      }
      return patients.mapValues(\.count)
    }
    let agreeing = patientCounts(agreeing: true)
    var misleading = patientCounts(agreeing: false).filter { $0.value >= Self.minPatientCounts.perClass }
    let controlled = misleading.filter { agreeing[$0.key, default: 0] >= Self.minPatientCounts.perClass }
    let misleadsMostly = misleading.values.reduce(0, +) > 2 * agreeing.values.reduce(0, +)
    let isReversed =
      misleading.count == Swift.max(Set(flatMap(\.classes)).count, 2)
      && (misleadsMostly || controlled.count < misleading.count)
    if !isReversed { misleading = controlled }
    guard misleading.values.reduce(0, +) >= Self.minPatientCounts.total else { return nil }
    func rows(agreeing: Bool) -> [[Int]] {
      zip(self, agreements).map { fold, agreement in
        agreement.indices.filter { agreement[$0] == agreeing && misleading[fold.classes[$0]] != nil }
      }
    }
    return (rows(agreeing: false), isReversed ? nil : rows(agreeing: true))
  }
}
