/// The precision of the training steps of a model. Its validation, tests and predictions do not use mixed precision.
package enum TrainingPrecision: String, Codable, Sendable {
  case float32

  /// Products in bfloat16, with weights and sums in Float32.
  case mixed

  /// Some steps in each, since the trial has resumed on another kind of device.
  case both = "float32+mixed"

  /// Returns the precision of these steps together with others, if there are any.
  package func joined(with other: TrainingPrecision?) -> TrainingPrecision { other ?? self == self ? self : .both }
}
