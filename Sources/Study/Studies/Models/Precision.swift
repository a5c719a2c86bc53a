import Kernels

/// The precision of the operands of matrix products in frozen layers, as a study file states it. All values except
/// `float32` also allow mixed precision in training steps.
package enum Precision: String, Codable, Sendable, CaseIterable {
  case auto, int16, float32, bfloat16

  /// The format of a study that is started on this machine.
  package var format: ProductFormat {
    switch self {
    case .int16: .int16
    case .float32: .float32
    case .bfloat16: .bfloat16
    // The CPU is queried directly, and not through oneDNN. oneDNN fixes its instruction set on first use, so that a
    // query would prevent limiting the instruction set later.
    case .auto: InstructionSet.widest == .avx512 && Processor.hasBFloat16 ? .bfloat16 : .int16
    }
  }
}
