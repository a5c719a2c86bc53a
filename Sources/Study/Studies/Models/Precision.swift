import Kernels

/// The precision of the operands of matrix products in frozen layers.
package enum Precision: String, Codable, Sendable, CaseIterable {
  case auto, float32, bfloat16

  /// Whether a study that is started on this machine computes in bfloat16. `auto` means bfloat16 if the CPU supports
  /// it.
  package var usesBFloat16: Bool {
    // The CPU is queried directly, and not through oneDNN. oneDNN fixes its instruction set on first use, so that a
    // query would prevent limiting the instruction set later.
    self == .bfloat16 || (self == .auto && InstructionSet.widest == .avx512 && Processor.hasBFloat16)
  }
}
