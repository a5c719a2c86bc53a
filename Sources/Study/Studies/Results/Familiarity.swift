/// How much an image is like those that a model has learned from.
package enum Familiarity: Int, Codable, Sendable {
  case familiar

  /// Further from the training images than 95 % of new images of their kind. Only many such images mean something.
  case unusual

  /// Further from the training images than 99 % of new images of their kind.
  case unfamiliar
}

extension [Familiarity] {
  /// One patient in twenty is unusual by chance, but two of three less than once in a hundred times.
  private static let minPatientCount = 3

  /// Returns whether a set of images is unfamiliar as a whole, since more than half of them are at least unusual. This
  /// finds changes that are too slight to mark single images.
  package func isUnfamiliarSet(patientCount: Int) -> Bool {
    patientCount >= Self.minPatientCount && 2 * count { $0 != .familiar } > count
  }
}

extension Familiarity {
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
