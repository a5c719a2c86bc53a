import Cluster
import Coordination
import Documents
import Files
import Processes
import PyTorch

/// The worker processes on this machine.
struct LocalWorkers {
  let count: Int

  /// The path of the program and its first arguments.
  let command: [String]

  let share: MachineShare

  /// A line for the user; `nil` without workers.
  let deviceDescription: String?

  /// Chooses the number and the device of the workers.
  /// - Parameter count: `nil` for the default, which depends on the device.
  /// - Throws: `HeatsweepError` if a GPU is required and there is none.
  init(count: Int?, on requested: DeviceSetting, _ settings: LaunchSettings) throws {
    let threads = settings.number(.threads) ?? 1
    let python = settings.value(.python) ?? "python3"
    var defaultCount = max(1, AvailableCores.count / threads)
    var share = MachineShare(
      of: .cores, capacity: AvailableCores.count, unitsPerWorker: threads, isRequired: count == nil)
    var setting = requested
    var description = "training on the CPU" + (requested == .torchCPU ? " with PyTorch" : "")
    // Without local workers, this machine's GPUs do not matter.
    if count != 0, requested == .auto || requested == .gpu {
      do throws(GPUSearch.Failure) {
        let installation = try GPUSearch.run(python: python)
        defaultCount = installation.gpus.count * (settings.number(.workersPerGPU) ?? 1)
        share = MachineShare(of: .gpus, capacity: defaultCount, unitsPerWorker: 1, isRequired: count == nil)
        setting = .gpu
        description =
          "training on \(installation.gpus.count.counted("GPU")) with PyTorch \(installation.version): "
          + installation.gpus.map(\.name).joined(separator: ", ")
      } catch {
        let message = "\(error)\(error.fix.map { "; \($0)" } ?? "")"
        guard requested == .auto else { throw HeatsweepError("device gpu: \(message)") }
        setting = .cpu
        description = "training on the CPU: \(message)"
      }
    }
    self.count = count ?? defaultCount
    self.share = share
    command =
      [CurrentExecutable.path, "worker", "--threads", "\(threads)", "--device", setting.rawValue, "--python", python]
      + settings.cache.workerArguments
    deviceDescription = count == 0 ? nil : description
  }
}
