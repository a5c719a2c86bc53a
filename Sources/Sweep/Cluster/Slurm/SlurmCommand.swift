import Coordination
import Files
import Foundation
import Processes

/// A running command of Slurm, such as `sbatch`, which the variables of the user's shell cannot mislead.
package final class SlurmCommand {
  /// Slurm's commands read options from variables with these prefixes, and jobs inherit them. In a shell that `srun`
  /// has started, they describe another job: the cores that it is bound to, for example, which new jobs do not have.
  private static let prefixes = [
    "SLURM_", "SLURMD_", "SBATCH_", "SRUN_", "SALLOC_", "SQUEUE_", "SCANCEL_", "SCONTROL_", "PMI_", "PMIX_",
  ]

  /// The variables with which sites say where Slurm is, and users where their jobs run and who pays for them.
  private static let keptVariables: Set = [
    "SLURM_CONF", "SLURM_CONF_SERVER", "SLURM_CLUSTERS", "SLURM_JWT", "SBATCH_ACCOUNT", "SBATCH_PARTITION",
    "SBATCH_QOS", "SBATCH_RESERVATION", "SBATCH_WCKEY",
  ]

  /// The variables that name the GPUs of a job.
  private static let gpuVariables: Set = [
    "CUDA_VISIBLE_DEVICES", "ROCR_VISIBLE_DEVICES", "GPU_DEVICE_ORDINAL", "ZE_AFFINITY_MASK",
  ]

  private static let timeout = Duration.seconds(120)

  private let name: String
  private let process: PipedProcess
  private let deadline = ContinuousClock.now + SlurmCommand.timeout
  private var output = Data()

  /// Whether Slurm's commands are on the `PATH`.
  package static var isInstalled: Bool {
    let folders = ProcessInfo.processInfo.environment["PATH", default: ""].split(separator: ":")
    return folders.contains { FileManager.default.isExecutableFile(atPath: "\($0)/sbatch") }
  }

  /// Returns the names of the variables that Slurm's commands and the jobs do not get, sorted.
  package static func removedVariables(of environment: [String: String]) -> [String] {
    let isInJob = environment["SLURM_JOB_ID"] != nil
    return environment.keys.sorted().filter { name in
      if gpuVariables.contains(name) { return isInJob }
      return prefixes.contains(where: name.hasPrefix) && !keptVariables.contains(name)
    }
  }

  init(_ name: String, _ arguments: [String]) throws {
    self.name = name
    // No shell is involved, since some would drop exported functions such as `module`.
    let removals = Self.removedVariables(of: ProcessInfo.processInfo.environment).flatMap { ["-u", $0] }
    process = try PipedProcess(["env"] + removals + [name] + arguments)
  }

  /// Returns the output of the command; `nil` while it is running.
  /// - Throws: `HeatsweepError` with Slurm's messages if the command has failed.
  func poll() throws -> String? {
    output += process.read()
    guard let status = process.exitStatus else {
      guard ContinuousClock.now >= deadline else { return nil }
      throw HeatsweepError("\(name): Slurm did not answer within \(Self.timeout.components.seconds) s")
    }
    guard status != .exited(0) else { return String(decoding: output, as: UTF8.self) }
    let lines = process.errorText.split(whereSeparator: \.isNewline).map { $0.trimmingPrefix("\(name): error: ") }
    let reason = lines.isEmpty ? "ended with \(status.description)" : lines.joined(separator: "; ")
    throw HeatsweepError("\(name): \(reason.sanitized(maxLength: 1000))")
  }

  /// Waits for the command, and returns or throws as `poll` does.
  @discardableResult func wait() throws -> String {
    while true {
      if let output = try poll() { return output }
      usleep(5_000)
    }
  }
}
