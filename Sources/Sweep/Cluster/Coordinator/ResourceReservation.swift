/// The part of a machine's cores or GPUs that each worker of a study occupies; see `MachineShares`.
package struct ResourceReservation: Codable, Sendable, Equatable {
  enum Resource: String, Codable, Sendable {
    case cores
    case gpus = "GPUs"
  }

  /// The parts of a GPU. They are so fine that rounding down a worker's part leaves no room for a further worker.
  private static let unitsPerGPU = 1 << 20

  /// The words by which the messages of other studies name this one.
  private(set) var study = "another study"

  let resource: Resource

  /// The number of cores, or of parts of GPUs.
  let capacity: Int

  let unitsPerWorker: Int

  /// Whether a worker starts only when its part is free. `false` if the user has chosen the number of workers.
  let isRequired: Bool

  /// The number of workers that keep all GPUs or cores busy.
  package var workerCount: Int { capacity / unitsPerWorker }

  /// Reserves GPUs if the workers use any, and otherwise cores.
  package init(cores: Int, threads: Int, gpus: Int = 0, workersPerGPU: Int = 1, isRequired: Bool) {
    resource = gpus > 0 ? .gpus : .cores
    capacity = gpus > 0 ? gpus * Self.unitsPerGPU : cores
    unitsPerWorker = gpus > 0 ? Self.unitsPerGPU / workersPerGPU : min(threads, cores)
    self.isRequired = isRequired
  }

  /// Returns the reservation for the study with this output directory. Names of studies need not be unique.
  package func naming(_ directory: String) -> ResourceReservation {
    var named = self
    named.study = "the study in \(directory)"
    return named
  }
}
