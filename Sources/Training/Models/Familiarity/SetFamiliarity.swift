/// The familiarity of a set of images as a whole, which finds changes that are too slight to mark single images.
///
/// Each patient has one vote, however many slices they have: a patient is unusual if most of their images are.
package struct SetFamiliarity: Sendable {
  private var patientCount = 0
  private var unusualPatientCount = 0

  /// One patient in twenty is unusual by chance, but two of three less than once in a hundred times.
  private static let minPatientCount = 3

  /// Creates the familiarity of no images.
  package init() {}

  /// - Parameters:
  ///   - familiarities: one per image; empty if the model cannot tell.
  ///   - patients: the indices of the images of each patient.
  package init(_ familiarities: [Familiarity], patients: [[Int]]) {
    add(familiarities, patients: patients)
  }

  /// Adds the images of further patients. The arguments are like those of the initializer.
  package mutating func add(_ familiarities: [Familiarity], patients: [[Int]]) {
    guard !familiarities.isEmpty else { return }
    patientCount += patients.count
    unusualPatientCount += patients.count { images in
      2 * images.count { familiarities[$0] != .familiar } > images.count
    }
  }

  /// Whether more than half of several patients are unusual.
  package var isUnfamiliar: Bool { patientCount >= Self.minPatientCount && 2 * unusualPatientCount > patientCount }

  /// The sentence for an unfamiliar set whose classes are unknown.
  package static let adviceToTest = """
    These images as a whole are unfamiliar: they are unlike the training images, so that probabilities and thresholds \
    may not carry over; label some of them, and measure the model with `heatsweep test`.
    """

  /// The sentence for an unfamiliar test set.
  package static let testSetWarning = """
    These images as a whole are unfamiliar: they are unlike the training images, so that probabilities and thresholds \
    may not carry over, even if the AUROC does.
    """
}
