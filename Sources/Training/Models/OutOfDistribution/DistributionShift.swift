/// Finds changes of a set of images as a whole that are too slight to mark single images.
///
/// Each patient has one vote, however many slices they have: a patient is unusual if most of their images are.
package struct DistributionShift: Sendable {
  private var patientCount = 0
  private var unusualPatientCount = 0

  /// One patient in twenty is unusual by chance, but two of three less than once in a hundred times.
  private static let minPatientCount = 3

  /// Creates the shift of no images.
  package init() {}

  /// - Parameters:
  ///   - oodLevels: one per image; empty if the model cannot tell.
  ///   - patients: the indices of the images of each patient.
  package init(_ oodLevels: [OODLevel], patients: [[Int]]) {
    add(oodLevels, patients: patients)
  }

  /// Adds the images of further patients. The arguments are like those of the initializer.
  package mutating func add(_ oodLevels: [OODLevel], patients: [[Int]]) {
    guard !oodLevels.isEmpty else { return }
    patientCount += patients.count
    unusualPatientCount += patients.count { images in
      2 * images.count { oodLevels[$0] != .inDistribution } > images.count
    }
  }

  /// Whether more than half of several patients are unusual.
  package var isOutOfDistribution: Bool {
    patientCount >= Self.minPatientCount && 2 * unusualPatientCount > patientCount
  }

  /// The sentence for an out-of-distribution set whose classes are unknown.
  package static let distributionShiftWarning = """
    These images as a whole are out-of-distribution: they are unlike the training images, so that probabilities and \
    thresholds may not carry over; label some of them, and measure the model with `heatsweep test`.
    """

  /// The sentence for an out-of-distribution test set.
  package static let testSetWarning = """
    These images as a whole are out-of-distribution: they are unlike the training images, so that probabilities and \
    thresholds may not carry over, even if the AUROC does.
    """
}
