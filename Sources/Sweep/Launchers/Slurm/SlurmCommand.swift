import Foundation

/// Starts commands of Slurm, such as `sbatch`, without the variables that describe another job.
package enum SlurmCommand {
  /// Slurm's commands read options from variables with these prefixes, and jobs inherit them. In a shell that `srun`
  /// has started, they describe another job: the cores that it is bound to, for example, which new jobs do not have.
  private static let removedPrefixes = [
    "SLURM_", "SLURMD_", "SRUN_", "SALLOC_", "SQUEUE_", "SCANCEL_", "SCONTROL_", "PMI_", "PMIX_",
  ]

  /// The variables that are passed on despite their prefix: Slurm's configuration.
  private static let keptVariables: Set = ["SLURM_CONF", "SLURM_CONF_SERVER", "SLURM_CLUSTERS", "SLURM_JWT"]

  /// The user's defaults for `sbatch` apply to the jobs, except these, which contradict how heatsweep runs them.
  static let ignoredDefaults = [
    "SBATCH_ARRAY_INX", "SBATCH_CLUSTERS", "SBATCH_JOB_NAME", "SBATCH_NO_REQUEUE", "SBATCH_OUTPUT", "SBATCH_SIGNAL",
    "SBATCH_WAIT",
  ]

  /// The variables that name GPUs. They are removed only inside a job, where Slurm has set them and not the user.
  private static let gpuVariables: Set = [
    "CUDA_VISIBLE_DEVICES", "ROCR_VISIBLE_DEVICES", "GPU_DEVICE_ORDINAL", "ZE_AFFINITY_MASK",
  ]

  /// Whether Slurm's commands are on the `PATH`.
  package static var isInstalled: Bool { Subprocess.isInstalled("sbatch") }

  /// Returns the names of the variables that Slurm's commands and the jobs do not get, sorted.
  /// - Parameter allowsGPUs: whether the user's defaults for `sbatch` may request GPUs.
  package static func removedVariables(of environment: [String: String], allowsGPUs: Bool = true) -> [String] {
    let isInJob = environment["SLURM_JOB_ID"] != nil
    return environment.keys.sorted().filter { name in
      if gpuVariables.contains(name) { return isInJob }
      let requestsGPU =
        name.contains("GPU")
        || (name.hasSuffix("GRES") || name.contains("TRES")) && environment[name]?.contains("gpu") == true
      if !allowsGPUs, name.hasPrefix("SBATCH_"), requestsGPU { return true }
      return ignoredDefaults.contains(name)
        || (removedPrefixes.contains(where: name.hasPrefix) && !keptVariables.contains(name))
    }
  }

  static func start(_ name: String, _ arguments: [String], allowsGPUs: Bool = true) throws -> Subprocess {
    // No shell is involved, since some would drop exported functions such as `module`.
    let removals = removedVariables(of: ProcessInfo.processInfo.environment, allowsGPUs: allowsGPUs)
      .flatMap { ["-u", $0] }
    return try Subprocess(name, command: ["env"] + removals + [name] + arguments, timeout: .seconds(120))
  }
}
