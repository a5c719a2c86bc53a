import Cluster
import Coordination
import Files
import Processes
import StudyRuns

/// The number, device and command line of the workers to start on this machine.
struct LocalWorkers {
  let plan: LocalLauncher.Plan

  /// The workers on the CPU that take over if those on GPUs keep failing; `nil` unless `device` is `auto`.
  private(set) var fallback: LocalLauncher.Plan?

  /// A line for the user that says on which device the workers train.
  let deviceDescription: String

  /// A line for the user if the memory has lowered the default number of workers.
  let memoryNote: String?

  var count: Int { plan.count }

  /// Chooses the number and the device of the workers.
  /// - Parameter count: `nil` for the default, which depends on the device and the memory.
  /// - Throws: `HeatsweepError` if a GPU is required and there is none.
  init(count: Int?, on requested: DeviceSetting, memory: WorkerMemory = WorkerMemory(), launch: LaunchConfiguration)
    throws
  {
    // Without local workers, this machine's GPUs do not matter.
    let gpus = count != 0 && requested.allowsGPU ? try UsableGPUs.find(python: launch.python) : nil
    if let gpus, gpus.count == 0, requested == .gpu { throw HeatsweepError("device gpu: \(gpus.description)") }
    let gpuCount = gpus?.count ?? 0
    let threads = launch.options.threads ?? 1
    let reservation = ResourceReservation(
      cores: AvailableCores.count, threads: threads, gpus: gpuCount, workersPerGPU: launch.options.workersPerGPU,
      isRequired: count == nil)
    let fitting = memory.fitting(reservation.workerCount, usingGPU: gpuCount > 0, into: AvailableMemory().total)
    memoryNote = count == nil ? fitting.note.map { "\($0). --workers sets the number of workers" } : nil
    let command =
      [
        CurrentExecutable.path, "worker", "--threads", "\(threads)", "--device",
        requested.with(gpus: gpuCount).rawValue,
      ]
      + ["--python", launch.python] + launch.options.cache.arguments
    plan = LocalLauncher.Plan(command: command, count: count ?? fitting.count, reservation: reservation)
    let device = gpus.map { $0.count > 0 ? $0.description : "the CPU: \($0.description)" }
    deviceDescription = "training on \(device ?? (requested == .torchCPU ? "the CPU with PyTorch" : "the CPU"))"
    if gpuCount > 0, requested == .auto {
      fallback = try LocalWorkers(count: count, on: .cpu, memory: memory, launch: launch).plan
    }
  }
}
