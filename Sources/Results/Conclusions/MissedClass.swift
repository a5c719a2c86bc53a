import Statistics

/// A class that models almost never find. A high accuracy can hide it.
package struct MissedClass: Codable, Sendable, Equatable {
  package let name: String
  package let sensitivity: Double

  /// The number of its test images, or of its test patients if these have several images.
  package let count: Int

  private static let maxSensitivity = 0.05

  /// Fewer can all be missed by chance.
  private static let minCount = 5

  /// Returns the missed classes.
  /// - Parameter repetitionCount: how often the matrix counts each image, on average.
  static func all(in confusion: ConfusionMatrix, classes: [String], repetitionCount: Double = 1) -> [MissedClass] {
    classes.enumerated().compactMap { index, name in
      let count = Int((Double(confusion.observationCount(of: index)) / repetitionCount).rounded())
      guard count >= minCount, let sensitivity = confusion.sensitivity(of: index)?.value, sensitivity <= maxSensitivity
      else { return nil }
      return MissedClass(name: name, sensitivity: sensitivity, count: count)
    }
  }
}
