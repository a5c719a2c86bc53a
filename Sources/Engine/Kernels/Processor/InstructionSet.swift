import COneDNN
import CProcessor
import Foundation
import Microkernels
import Microkernels8
import Synchronization

#if arch(x86_64)
  import Microkernels16
#endif

/// The vector instructions that kernels use. oneDNN's matrix products are rounded differently with each set.
package enum InstructionSet: String, Codable, Sendable, CaseIterable {
  /// Registers of eight floats: AVX2 with fused multiply-add on x86-64, pairs of NEON registers on ARM.
  case avx2

  /// Registers of 16 floats: AVX-512 with its F, BW, CD, DQ and VL extensions.
  case avx512

  /// The widest instruction set that can be used. `HEATSWEEP_MAX_CPU_ISA=AVX2` disables AVX-512.
  package static let widest: InstructionSet = {
    #if arch(x86_64)
      let limit = ProcessInfo.processInfo.environment["HEATSWEEP_MAX_CPU_ISA"]
      return heatsweep_cpu_has_avx512() != 0 && limit != "AVX2" ? .avx512 : .avx2
    #else
      return .avx2
    #endif
  }()

  /// The instruction set that this process uses: the pinned set, or the widest if none is pinned. It does not change
  /// after its first use.
  package static let current: InstructionSet = pinned.withLock { $0 } ?? widest

  private static let pinned = Mutex<InstructionSet?>(nil)

  /// Fixes the set for this process, so that results are identical on different CPUs. Must be called before any
  /// computation.
  /// - Throws: `InstructionSetError` if the CPU does not support the set, or if the process already uses another one.
  package static func pin(_ set: InstructionSet) throws {
    guard set.canBePinned else { throw InstructionSetError.unsupported(set) }
    // The first use of `current` takes the pinned set, so the set is stored before `current` is read.
    let isFirstPin = pinned.withLock { pinned in
      guard pinned == nil else { return false }
      pinned = set
      return true
    }
    guard current == set, !isFirstPin || limitOneDNN() else { throw InstructionSetError.otherSetInUse(set) }
  }

  package var name: String {
    #if arch(x86_64)
      rawValue
    #else
      "neon"
    #endif
  }

  private var canBePinned: Bool {
    #if arch(x86_64)
      self == .avx2 || Self.widest == .avx512
    #else
      false
    #endif
  }

  /// Limits oneDNN to the current instruction set if that set is pinned or AVX-512 is disabled. Returns `false` if it
  /// is too late, because oneDNN has already computed something.
  @discardableResult static func limitOneDNN() -> Bool {
    let isPinned = pinned.withLock { $0 != nil }
    guard isPinned || (current == .avx2 && heatsweep_cpu_has_avx512() != 0) else { return true }
    return dnnl_set_max_cpu_isa(current == .avx2 ? dnnl_cpu_isa_avx2 : dnnl_cpu_isa_avx512_core) == dnnl_success
  }

  package var microkernels: any MicrokernelSet.Type {
    switch self {
    case .avx2: Microkernels8.SIMDMicrokernels.self
    case .avx512:
      #if arch(x86_64)
        Microkernels16.SIMDMicrokernels.self
      #else
        Microkernels8.SIMDMicrokernels.self
      #endif
    }
  }
}

let microkernels: any MicrokernelSet.Type = InstructionSet.current.microkernels

/// An instruction set that a study requires and this process cannot use.
package enum InstructionSetError: Error, Equatable, CustomStringConvertible {
  case unsupported(InstructionSet)
  case otherSetInUse(InstructionSet)

  package var description: String {
    switch self {
    case .unsupported(let set):
      "instruction_set: the study requires \(set.rawValue), which this CPU (\(Processor.model)) does not support"
    case .otherSetInUse(let set):
      "instruction_set: the study requires \(set.rawValue), but this process already uses another set; restart it"
    }
  }
}

package enum Processor {
  package static let model = field("model name") ?? "unknown"

  package static let hasBFloat16 = field("flags")?.split(separator: " ").contains("avx512_bf16") == true

  private static func field(_ name: String) -> String? {
    let lines = (try? String(contentsOfFile: "/proc/cpuinfo", encoding: .utf8))?.split(separator: "\n") ?? []
    return lines.first { $0.hasPrefix(name) }?.split(separator: ":").last?.trimmingCharacters(in: .whitespaces)
  }
}
