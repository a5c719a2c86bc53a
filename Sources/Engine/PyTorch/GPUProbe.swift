import Files
import Foundation

/// The search for GPUs with free memory that heatsweep can use through an installed PyTorch.
package enum GPUProbe {
  /// The reason why heatsweep cannot use a GPU.
  package struct Failure: Error, Equatable, CustomStringConvertible {
    /// The reason as one clause, such as `no GPU found`.
    package let description: String

    /// Advice on fixing the problem; `nil` if this machine has no GPU.
    package let fix: String?

    package static let noGPU = Failure(description: "no GPU found", fix: nil)

    /// The reason, followed by the advice.
    package var line: String { fix.map { "\(description); \($0)" } ?? description }
  }

  /// Less is not enough to train even a small model, besides what PyTorch itself needs.
  private static let minFreeMemory = 1_000_000_000

  /// The advice for a PyTorch that cannot be loaded.
  package static let installFix =
    "install PyTorch \(minVersion) or newer (pip install --upgrade torch), or set --python to its interpreter"

  /// The advice for a PyTorch that cannot compute on the GPU.
  package static let driverFix =
    "install the PyTorch build for the GPU's driver (https://pytorch.org/get-started/locally), or update the driver"

  private static let minVersion = TorchLibrary.minVersion

  /// Slurm sets at least one of these variables in a job with GPUs, and unsets them in the others.
  private static let allocationVariables = [
    "SLURM_GPUS_ON_NODE", "CUDA_VISIBLE_DEVICES", "ROCR_VISIBLE_DEVICES", "ZE_AFFINITY_MASK",
  ]

  /// Throws unless the machine has a GPU that this process may use. Takes no time.
  package static func requireGPU(_ environment: [String: String] = ProcessInfo.processInfo.environment) throws(Failure)
  {
    // Tests choose another directory for the device files.
    guard hasGPU(environment["HEATSWEEP_DEVICES"] ?? "/dev") else { throw .noGPU }
    // By default, Slurm does not hide the GPUs of other jobs.
    guard environment["SLURM_JOB_ID"] == nil || allocationVariables.contains(where: environment.keys.contains) else {
      throw Failure(description: "Slurm has given this job no GPU", fix: "request one, for example with --gpus=1")
    }
  }

  /// Takes some seconds if the machine has any GPU, and no time otherwise.
  /// - Parameter isOwn: whether a GPU counts even without free memory.
  package static func run(
    python: String, environment: [String: String] = ProcessInfo.processInfo.environment,
    isOwn: (TorchInstallation.GPU) -> Bool = { _ in false }
  ) throws(Failure) -> TorchInstallation {
    try requireGPU(environment)
    var installation: TorchInstallation
    do {
      installation = try TorchInstallation(python: python)
    } catch {
      throw Failure(description: "a GPU was found, but \(error)", fix: installFix)
    }
    let subject = "a GPU was found, but PyTorch \(installation.version)"
    guard installation.version.compare(minVersion, options: .numeric) != .orderedAscending else {
      throw Failure(description: "\(subject) is too old", fix: installFix)
    }
    guard installation.supportsGPUs else {
      throw Failure(description: "\(subject) was built without support for GPUs", fix: driverFix)
    }
    installation.gpus.removeAll { $0.freeMemory < minFreeMemory && !isOwn($0) }
    guard installation.gpus.isEmpty else { return installation }
    guard let problem = installation.problem, !problem.contains("out of memory") else {
      throw Failure(
        description: "no GPU has 1 GB of free memory", fix: "wait until other programs have finished, or stop them")
    }
    let fix = problem == "No CUDA GPUs are available" ? "check the variable CUDA_VISIBLE_DEVICES" : driverFix
    throw Failure(description: "\(subject) cannot use it: \(problem)", fix: fix)
  }

  /// Whether a driver has created the device file of a GPU: NVIDIA's, also for Jetson, AMD's or Windows' (WSL). Intel's
  /// GPUs are found by the driver `xe`, since Intel GPUs that can only drive a display have the same device files.
  private static func hasGPU(_ devices: String) -> Bool {
    func names(_ directory: String) -> [String] {
      (try? FileManager.default.contentsOfDirectory(atPath: directory)) ?? []
    }

    // Outside of the loop, since a literal is compiled whenever it is evaluated.
    let deviceFile = /nvidia\d+|nvhost-gpu|kfd|dxg/
    return names(devices).contains { $0.wholeMatch(of: deviceFile) != nil }
      || names("/sys/bus/pci/drivers/xe").contains { $0.contains(":") }
  }
}
