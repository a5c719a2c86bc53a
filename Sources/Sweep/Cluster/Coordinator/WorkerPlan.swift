import Coordination
import Processes

/// The number and the device of a study's workers on a machine.
package struct WorkerPlan: Codable, Sendable {
  package let count: Int

  /// The value of the workers' option `--device`.
  package let device: DeviceSetting

  /// The cores or the part of a GPU that each worker reserves, so that other studies do not use them.
  package var share: ResourceReservation

  /// A clause for the user if the memory has lowered the default number of workers.
  package let memoryNote: String?

  /// - Parameters:
  ///   - count: `nil` for the default, which depends on the device and the memory. Only then do workers wait for free
  ///     cores or GPUs.
  ///   - machine: the available cores, the usable GPUs, and the memory in bytes.
  package init(
    count: Int?, device: DeviceSetting, threads: Int, workersPerGPU: Int, memory: WorkerMemory,
    on machine: (cores: Int, gpus: Int, memory: Int)
  ) {
    share = ResourceReservation(
      cores: machine.cores, threads: threads, gpus: machine.gpus, workersPerGPU: workersPerGPU, isRequired: count == nil
    )
    let fitting = memory.fitting(share.workerCount, usingGPU: machine.gpus > 0, into: machine.memory)
    self.count = count ?? fitting.count
    self.device = device == .auto ? (machine.gpus > 0 ? .gpu : .cpu) : device
    memoryNote = count == nil ? fitting.note : nil
  }
}
