import Statistics
import TrialResults

/// A class for which the models have a sensitivity near 0. A high overall accuracy can hide such a class.
package struct MissedClass: Codable, Sendable, Equatable {
  package let name: String
  package let sensitivity: Double

  /// The number of the class's test images, or of its test patients if patients have several images.
  package let count: Int

  private static let maxSensitivity = 0.05

  /// The number of test images or patients that a class needs. In a smaller class, all could be missed by chance.
  private static let minCount = 5

  /// Returns the classes whose sensitivity is at most `maxSensitivity` and significantly below the mean sensitivity of
  /// the other classes. Significance is required because, among many small classes, some are missed by chance.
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
