import Documents
import Foundation
import Statistics

/// A model's decision on the patient of each test image.
///
/// Each decision is stored with its own operating point, since a model falls back to its rule for single images if a
/// patient has none of the views that it knows. Reports therefore do not need to know which rule applies to which
/// patient.
package struct PatientDecisions: Codable, Sendable, Equatable {
  package let logits: ClassLogits

  /// The distinct operating points.
  private let operatingPoints: [OperatingPoint]

  /// For each image, an index into `operatingPoints`.
  private let pointIndices: Data

  /// Stores a decision per image; `nil` if there are none.
  /// - Precondition: the decisions have at most 256 distinct operating points. The decisions of one model have at most
  ///   two.
  package init?(_ decisions: [Decision]) {
    guard let logits = ClassLogits(of: decisions) else { return nil }
    let points = decisions.map(\.operatingPoint)
    let distinct = points.uniqued()
    self.logits = logits
    operatingPoints = distinct
    pointIndices = Data(points.map { UInt8(clamping: distinct.firstIndex(of: $0) ?? 0) })
  }

  /// The decisions, one per image; empty unless `isValid`.
  package var all: [Decision] {
    guard isValid else { return [] }
    return pointIndices.enumerated().map { image, index in
      Decision(logits: Array(logits[image]), operatingPoint: operatingPoints[Int(index)])
    }
  }

  /// Whether each image has a valid operating point. This is checked because the value may come from a file or from
  /// another machine.
  package var isValid: Bool {
    pointIndices.count == logits.imageCount && Set(pointIndices.map(Int.init)) == Set(operatingPoints.indices)
      && operatingPoints.allSatisfy { $0.isValid(classCount: logits.classCount) }
  }
}
