import Kernels

/// The precision of the operands of matrix products in frozen layers.
package enum Precision: String, Codable, Sendable, CaseIterable {
  case auto, float32, bfloat16

  /// Whether a study that begins on this machine computes in bfloat16.
  package var usesBFloat16: Bool {
    // oneDNN is not queried, since that would lock in its instruction set.
    self == .bfloat16 || (self == .auto && InstructionSet.widest == .avx512 && Processor.hasBFloat16)
  }
}
