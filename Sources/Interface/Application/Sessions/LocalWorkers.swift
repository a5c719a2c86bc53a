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

  let hasUnusableGPU: Bool
  let gpuCount: Int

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
    let threads = launch.options.threads ?? 1
    let workers = WorkerPlan(
      count: count, device: requested, threads: threads, workersPerGPU: launch.options.workersPerGPU, memory: memory,
      on: (AvailableCores.count, gpus?.count ?? 0, AvailableMemory().total))
    memoryNote = workers.memoryNote.map { "\($0). --workers sets the number of workers" }
    let command =
      [CurrentExecutable.path, "worker", "--threads", "\(threads)", "--device", workers.device.rawValue]
      + ["--python", launch.python] + launch.options.cache.arguments
    plan = LocalLauncher.Plan(command: command, count: workers.count, reservation: workers.share)
    deviceDescription = gpus?.line ?? "training on the CPU\(requested == .torchCPU ? " with PyTorch" : "")"
    gpuCount = gpus?.count ?? 0
    hasUnusableGPU = gpus?.hasProblem == true
    if workers.device == .gpu, requested == .auto {
      fallback = try LocalWorkers(count: count, on: .cpu, memory: memory, launch: launch).plan
    }
  }
}
