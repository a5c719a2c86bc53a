import Statistics
import TrialResults

/// A class that models almost never find. A high accuracy can hide it.
package struct MissedClass: Codable, Sendable, Equatable {
  package let name: String
  package let sensitivity: Double

  /// The number of its test images, or of its test patients if these have several images.
  package let count: Int

  private static let maxSensitivity = 0.05

  /// Fewer can all be missed by chance.
  private static let minCount = 5

  /// Returns the missed classes. They must be found significantly less often than the others, since one of many small
  /// classes is missed by chance.
  package static func all(in confusion: MeanConfusion, classes: [String]) -> [MissedClass] {
    let sensitivities = classes.indices.map { confusion.fraction(of: $0, predictedAs: $0) }
    let confidence = 1 - significanceLevel / Double(classes.count)
    return classes.enumerated().compactMap { index, name in
      let count = confusion.observationCount(of: index)
      guard count >= minCount, let sensitivity = sensitivities[index], sensitivity <= maxSensitivity else { return nil }
      let others = classes.indices.filter { $0 != index }.compactMap { sensitivities[$0] }
      let upper = wilsonInterval(sensitivity, observations: Double(count), confidence: confidence).upper
      return upper < others.mean ?? 1 ? MissedClass(name: name, sensitivity: sensitivity, count: count) : nil
    }
  }
}
