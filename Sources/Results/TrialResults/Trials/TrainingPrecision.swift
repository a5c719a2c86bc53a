/// The precision of the training steps of a model. Its validation, tests and predictions do not use mixed precision.
///
/// Checkpoints and results record that of all attempts, since a trial may resume on any worker. No layer or loss knows
/// of formats: the forward pass converts the operands of products, and each cotangent gets the format of its tensor.
package enum TrainingPrecision: String, Codable, Sendable {
  case float32

  /// Products in bfloat16, with weights and sums in Float32.
  case mixed

  /// Some steps in each, since the trial has resumed on another kind of device.
  case both = "float32+mixed"

  /// Returns the precision of these steps together with others, if there are any.
  package func joined(with other: TrainingPrecision?) -> TrainingPrecision { other ?? self == self ? self : .both }
}
