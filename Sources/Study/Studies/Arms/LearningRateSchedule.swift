import Documents
import Foundation

/// A linear warm-up, followed by a constant learning rate or a decay to zero.
package struct LearningRateSchedule: Codable, Sendable, Equatable {
  package enum Decay: String, Codable, Sendable, CaseIterable {
    case none
    case linear

    /// A decay to zero along half a period of a cosine (Loshchilov and Hutter, 2017, without restarts).
    case cosine
  }

  /// The fraction of all steps, 0...1, over which the rate rises linearly to the trial's learning rate.
  package var warmupRatio: Double

  package var decay: Decay

  package init(warmupRatio: Double, decay: Decay) {
    self.warmupRatio = warmupRatio
    self.decay = decay
  }

  package static let constant = LearningRateSchedule(warmupRatio: 0, decay: .none)

  /// A short warm-up followed by a linear decay. The default learning rates were tuned for this schedule.
  package static let warmupLinearDecay = LearningRateSchedule(warmupRatio: 0.1, decay: .linear)

  /// Returns the learning-rate multiplier at a global step: above 0 and at most 1.
  /// - Precondition: `step` is in `0..<stepCount`.
  package func factor(step: Int, of stepCount: Int) -> Double {
    let warmupSteps = Int((warmupRatio * Double(stepCount)).rounded())
    if step < warmupSteps { return Double(step + 1) / Double(warmupSteps + 1) }
    // The progress is 0 in the first step after the warm-up, and below 1 in the last step.
    let progress = Double(step - warmupSteps) / Double(stepCount - warmupSteps)
    switch decay {
    case .none: return 1
    case .linear: return 1 - progress
    case .cosine: return (1 + cos(.pi * progress)) / 2
    }
  }

  init(_ field: DocumentField) throws {
    if field.node.text == "constant" {
      self = .constant
      return
    }
    guard field.node.fields != nil else {
      let decay = field.node.text.flatMap { Decay(rawValue: $0) }
      let suggestion = decay.map { "; write `{decay: \($0.rawValue)}`" } ?? ""
      throw field.error(expected: "`constant` or the fields warmup_ratio and decay", suggestion: suggestion)
    }
    let fields = try field.fields(known: ["warmup_ratio", "decay"])
    self.init(
      warmupRatio: try fields["warmup_ratio"]?.number(in: StudyLimits.fraction) ?? 0,
      decay: try fields.required("decay").choice(Decay.self))
  }
}
