/// The format to which the operands of matrix products are rounded. All results are Float32.
package enum ProductFormat: String, Codable, Sendable, CaseIterable {
  case float32, bfloat16

  /// See `Int16Product`. Devices compute in Float32 instead.
  case int16
}
