/// The concepts of an experiment with all that a report says about them, so that it needs no images.
package struct ConceptRecord: Codable, Sendable, Equatable {
  /// What is shown of a concept.
  package struct Profile: Codable, Sendable, Equatable {
    /// The fraction of the training images of each class that have the concept.
    package let frequencies: [Double]

    /// The fraction of its area that lies in the irrelevant regions of masks; `nil` without masks.
    package let irrelevantFraction: Double?

    /// Enlarged patches of different patients, and at last a whole image. Of several labels, only the first has them.
    package let pictures: [Picture]

    package init(frequencies: [Double], irrelevantFraction: Double?, pictures: [Picture]) {
      self.frequencies = frequencies
      self.irrelevantFraction = irrelevantFraction
      self.pictures = pictures
    }
  }

  /// The test images of a fold.
  private struct Fold: Codable, Sendable, Equatable {
    let positions: [Int]
    let classes: [Int]
    let patients: [Int]
  }

  /// The numbers of patients whom a concept must mislead about for a test on real images: in a class, and in all.
  package static let minPatientCounts = (perClass: 5, total: 10)

  package let experiment: String

  /// Identifies the images in which the concepts were found.
  package let origin: String

  package let concepts: Concepts

  /// One for each concept.
  package let profiles: [Profile]

  private let folds: [Fold]

  /// - Parameter tests: the test images of each fold.
  package init(experiment: String, origin: String, concepts: Concepts, profiles: [Profile], tests: [ImageDataset]) {
    self.experiment = experiment
    self.origin = origin
    self.concepts = concepts
    self.profiles = profiles
    folds = tests.map { Fold(positions: $0.positions, classes: $0.classIndices, patients: $0.patients) }
  }

  package func isValid(classCount: Int) -> Bool {
    concepts.isValid && profiles.count == concepts.all.count
      && concepts.all.flatMap(\.classes).allSatisfy((0..<classCount).contains)
      && profiles.allSatisfy { $0.frequencies.count == classCount && $0.frequencies.allSatisfy((0...1).contains) }
      && folds.allSatisfy { $0.classes.count == $0.positions.count && $0.patients.count == $0.positions.count }
  }

  /// Returns, for each fold, the test images in which some concepts mislead, and those of the same classes in which
  /// they agree; `nil` if they are too few.
  ///
  /// If the concepts mislead in most test images, or in all of a class, the few others are more
  /// likely errors in finding the concepts. `agreeing` is then `nil`, if they mislead in every class, so that the
  /// validation images can be the control.
  package func contrast(of numbers: [Int]) -> (misleading: [[Int]], agreeing: [[Int]]?)? {
    let selected = concepts.selecting(numbers)
    let agreements = folds.map { selected.agreement(at: $0.positions, with: $0.classes) }
    func patientCounts(agreeing: Bool) -> [Int: Int] {
      var patients: [Int: Set<Int>] = [:]
      for (fold, agreement) in zip(folds, agreements) {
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
      misleading.count == max(Set(folds.flatMap(\.classes)).count, 2)
      && (misleadsMostly || controlled.count < misleading.count)
    if !isReversed { misleading = controlled }
    guard misleading.values.reduce(0, +) >= Self.minPatientCounts.total else { return nil }
    func rows(agreeing: Bool) -> [[Int]] {
      zip(folds, agreements).map { fold, agreement in
        agreement.indices.filter { agreement[$0] == agreeing && misleading[fold.classes[$0]] != nil }
      }
    }
    return (rows(agreeing: false), isReversed ? nil : rows(agreeing: true))
  }
}
