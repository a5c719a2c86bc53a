import Kernels

/// The precision of the operands of matrix products in frozen layers.
package enum Precision: String, Codable, Sendable, CaseIterable {
  case auto, float32, bfloat16

  /// Whether a study that begins on this machine computes in bfloat16. `auto` does if the processor supports it.
  package var usesBFloat16: Bool {
    // oneDNN is not queried: it fixes its maximum instruction set on first use, after which that cannot be limited.
    self == .bfloat16 || (self == .auto && InstructionSet.widest == .avx512 && Processor.hasBFloat16)
  }
}
