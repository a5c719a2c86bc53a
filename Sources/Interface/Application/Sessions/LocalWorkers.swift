import Cluster
import Coordination
import Documents
import Files
import Processes
import PyTorch
import StudyRuns

/// The number, device and command line of the workers to start on this machine.
struct LocalWorkers {
  private struct Device {
    /// The value of the workers' option `--device`.
    let setting: DeviceSetting

    let description: String
    var gpuCount = 0
  }

  let count: Int

  /// The path of the program and its first arguments.
  let command: [String]

  /// The cores or GPUs that the workers reserve, so that other studies on this machine do not use them.
  let reservation: ResourceReservation

  /// A line for the user that says on which device the workers train.
  let deviceDescription: String

  /// A line for the user if the memory has lowered the default number of workers.
  let memoryNote: String?

  /// Chooses the number and the device of the workers.
  /// - Parameter count: `nil` for the default, which depends on the device and the memory.
  /// - Throws: `HeatsweepError` if a GPU is required and there is none.
  init(count: Int?, on requested: DeviceSetting, memory: WorkerMemory = WorkerMemory(), launch: LaunchConfiguration)
    throws
  {
    let threads = launch.options.threads ?? 1
    let python = launch.python
    // Without local workers, this machine's GPUs do not matter.
    let device = try Self.findDevice(count == 0 ? .cpu : requested, python: python)
    deviceDescription = "training on \(device.description)"
    reservation = ResourceReservation(
      cores: AvailableCores.count, threads: threads, gpus: device.gpuCount,
      workersPerGPU: launch.options.workersPerGPU, isRequired: count == nil)
    let fitting = memory.fitting(
      reservation.workerCount, usingGPU: device.setting == .gpu, into: AvailableMemory().total)
    self.count = count ?? fitting.count
    memoryNote = count == nil ? fitting.note.map { "\($0). --workers sets the number of workers" } : nil
    command =
      [CurrentExecutable.path, "worker", "--threads", "\(threads)", "--device", device.setting.rawValue]
      + ["--python", python] + launch.options.cache.arguments
  }

  private static func findDevice(_ requested: DeviceSetting, python: String) throws -> Device {
    if requested == .cpu { return Device(setting: .cpu, description: "the CPU") }
    if requested == .torchCPU { return Device(setting: .torchCPU, description: "the CPU with PyTorch") }
    do throws(GPUProbe.Failure) {
      let torch = try GPUProbe.run(python: python)
      let names = torch.gpus.map(\.name).joined(separator: ", ")
      let description = "\(torch.gpus.count.counted("GPU")) with PyTorch \(torch.version): \(names)"
      return Device(setting: .gpu, description: description, gpuCount: torch.gpus.count)
    } catch {
      let reason = error.fix.map { "\(error); \($0)" } ?? "\(error)"
      guard requested == .auto else { throw HeatsweepError("device gpu: \(reason)") }
      return Device(setting: .cpu, description: "the CPU: \(reason)")
    }
  }
}
